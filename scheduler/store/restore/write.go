package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/backup"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

// execute writes the state. Once the journal is erased, errors say that the restore must be repeated.
func (r *restorer) execute(ctx context.Context) (err error) {
	j, release, err := r.target.open(ctx, r.existing, r.plan.Unfinished)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, release()) }()
	if err := r.saveExisting(); err != nil {
		return err
	}
	if err = r.write(ctx, j); err != nil {
		err = fmt.Errorf("%w; the restore is not finished, and no scheduler starts with this journal: repeat it", err)
	}
	return err
}

// saveExisting makes a backup of the content to be replaced.
func (r *restorer) saveExisting() error {
	if r.existing == nil {
		return nil
	}
	err := backup.Save(r.plan.SavedTo, func(out io.Writer) error {
		_, err := backup.Write(out, *r.plan.Replaces, r.existing.Records(""))
		return err
	})
	if err != nil {
		return fmt.Errorf("back up the existing state: %w; nothing was changed", err)
	}
	return nil
}

// write erases the journal, appends the new state, verifies it by reading it back, and finishes the restore.
func (r *restorer) write(ctx context.Context, j journal.Restorer) error {
	if err := j.Erase(ctx); err != nil {
		return err
	}
	at, err := j.Lead(ctx, new(contents.State))
	if err != nil {
		return err
	}
	if err := r.appendAll(ctx, j, at); err != nil {
		return err
	}
	written := new(contents.State)
	if _, err := j.Lead(ctx, written); err != nil {
		return fmt.Errorf("verify the restored state: %w", err)
	}
	if err := checkEqual(r.next, written); err != nil {
		return fmt.Errorf("verify the restored state: %w", err)
	}
	return j.Finish(ctx)
}

// appendAll appends the records and then the events, in batches of a few hundred kilobytes.
func (r *restorer) appendAll(ctx context.Context, j journal.Restorer, at journal.Position) error {
	entry := func() *record.Entry { return &record.Entry{At: time.Now().UnixMilli()} }
	next, bytes := entry(), 0
	flush := func() error {
		next.Epoch, next.Index = at.Epoch, at.Index
		group, err := journal.Split(next, journal.MaxEntryBytes)
		if err != nil {
			return err
		}
		if err := j.Append(ctx, group); err != nil {
			for errors.Is(err, journal.ErrUnknown) && ctx.Err() == nil {
				cause := err
				if err = j.Resolve(ctx); err != nil && !errors.Is(err, journal.ErrUnknown) {
					return err
				}
				if err != nil {
					return cause // for example, a full disk: repeat the restore once there is space
				}
			}
			if err != nil {
				return err
			}
		}
		at.Index += uint64(len(group))
		next, bytes = entry(), 0
		return nil
	}
	makeRoom := func(size int) error {
		const overhead = 16
		if bytes > 0 && bytes+size+overhead > journal.MaxEntryBytes*3/4 {
			if err := flush(); err != nil {
				return err
			}
		}
		bytes += size + overhead
		return nil
	}
	for key, value := range r.next.Records("") {
		if err := makeRoom(len(key) + len(value)); err != nil {
			return err
		}
		next.Puts = append(next.Puts, &record.Put{Key: key, Value: value})
	}
	for _, e := range r.events {
		b, err := proto.Marshal(e)
		if err != nil {
			return err
		}
		if err := makeRoom(len(b)); err != nil {
			return err
		}
		next.Events = append(next.Events, b)
	}
	return flush()
}

// checkEqual compares the written state with the intended one.
func checkEqual(want, got *contents.State) error {
	if want.Len() != got.Len() {
		return fmt.Errorf("there are %d records where %d were written", got.Len(), want.Len())
	}
	for key, value := range want.Records("") {
		if string(got.Get(key)) != string(value) {
			return fmt.Errorf("record %q is not what was written", key)
		}
	}
	return nil
}
