package doctor

import (
	"context"
	"errors"
	"io/fs"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal/file"
	"github.com/perigee-sched/perigee/scheduler/store/storage"
)

// checkJournal checks where state is stored, and that the schedulers accept it.
func (d *doctor) checkJournal(ctx context.Context) []Finding {
	findings := d.checkStorage(ctx)
	return append(findings, d.checkOlderJournal(ctx)...)
}

func (d *doctor) checkStorage(ctx context.Context) []Finding {
	if servers, path, ok := d.Config.Journal.ZooKeeper(); ok {
		return d.checkZooKeeperJournal(ctx, servers, path)
	}
	dir := d.Config.Journal.Dir()
	findings := checkDirectory(dir, "journal.url")
	if worstStatus(findings) == Failed {
		return findings
	}
	s, err := storage.Connect(ctx, d.Config, d.log)
	if err == nil {
		defer s.Close()
		_, err = s.Read(ctx, "", discardReader{})
	}
	if storage.IsMissing(err) {
		if refusal := d.checkFirstStart(ctx); refusal != nil {
			return refusal
		}
	}
	var inUse *file.InUseError
	switch {
	case errors.As(err, &inUse) && d.schedulerRunning:
		return append(findings, passed("%s is in use by the scheduler", dir))
	case errors.As(err, &inUse):
		return append(findings,
			failed("if that is a scheduler with another api.listen, stop it, or give this one another journal.url",
				"%s is in use by process %d", dir, inUse.PID))
	case errors.Is(err, fs.ErrNotExist) && len(findings) > 0:
		return findings // the findings explain it
	case storage.IsMissing(err):
		return append(findings, passed("%s: the first start creates a journal there", dir))
	case errors.Is(err, fs.ErrPermission):
		return append(findings, warning("run this as the scheduler's user", "%v", err))
	case err != nil:
		return append(findings, failed("restore a backup with `perigee state restore`", "%v", err))
	}
	return append(findings, passed("%s is complete and undamaged", dir))
}

// discardReader is a journal.Reader that discards everything: the doctor only tests whether the journal is readable.
type discardReader struct{}

func (discardReader) Record(string, []byte) error { return nil }
func (discardReader) Past([]*record.Entry) error  { return nil }
func (discardReader) Apply([]*record.Entry) error { return nil }

// worstStatus returns the worst status of all findings.
func worstStatus(findings []Finding) Status {
	status := OK
	for _, f := range findings {
		if f.Status == Failed || status == OK {
			status = f.Status
		}
	}
	return status
}
