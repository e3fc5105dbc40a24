package storage

import (
	"context"
	"errors"

	"github.com/perigee-sched/perigee/scheduler/exposure"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// IsUnused reports whether there is a journal in which no scheduler has stored anything. It changes nothing, and reads
// no more than the first record. IsMissing classifies its error.
func (s *Storage) IsUnused(ctx context.Context) (bool, error) {
	_, err := s.Read(ctx, "", firstRecord{})
	if errors.Is(err, errUsed) {
		return false, nil
	}
	return err == nil, err
}

var errUsed = errors.New("the journal has records")

// firstRecord is a journal.Applier that stops at once.
type firstRecord struct{}

func (firstRecord) Record(string, []byte) error { return errUsed }
func (firstRecord) Past([]*record.Entry) error  { return errUsed }
func (firstRecord) Apply([]*record.Entry) error { return errUsed }

// refuseOpenJournal returns an error if there is no journal yet, and a new one would be open to everyone.
func (s *Storage) refuseOpenJournal(ctx context.Context) error {
	refusal := exposure.Refusal(exposure.OfJournal(s.config))
	if refusal == nil {
		return nil
	}
	if _, err := s.IsUnused(ctx); IsMissing(err) {
		return refusal
	}
	return nil
}
