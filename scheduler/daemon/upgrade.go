package daemon

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/internal/build"
	"github.com/perigee-sched/perigee/internal/dirowner"
	"github.com/perigee-sched/perigee/scheduler/store/backup"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
	"github.com/perigee-sched/perigee/scheduler/store/lease"
	"github.com/perigee-sched/perigee/scheduler/store/storage"
)

// previousRelease is the only one whose schedulers may run beside this one.
const previousRelease = "7f30900c"

// prepareUpgrade checks that this scheduler could upgrade a journal of an earlier release. It is better to find out
// now, while older schedulers still run, than after the last of them has stopped.
func (p *process) prepareUpgrade(ctx context.Context, j storage.Journal) error {
	isOutdated, err := j.IsOutdated(ctx)
	if err != nil || !isOutdated {
		return err
	}
	members, err := p.storage.Members(ctx)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(members, p.predatesPreviousRelease); i >= 0 {
		return fmt.Errorf("the scheduler at %s has version %q, which is older than the previous release: "+
			"upgrade all schedulers to %s first, or stop them all and then start this version",
			members[i].Address, members[i].Version, previousRelease)
	}
	if err := checkWritable(p.Config.BackupDir()); err != nil {
		return fmt.Errorf("an upgrade begins with a backup: %w; set journal.backup_dir to a writable directory", err)
	}
	return nil
}

// predatesPreviousRelease goes by features, since versions of builds without a tag have no order.
func (p *process) predatesPreviousRelease(m lease.Member) bool {
	lacks := func(feature string) bool { return !slices.Contains(m.Features, feature) }
	return m.RecordVersion == 0 && slices.ContainsFunc(announcedFeatures, lacks)
}

func checkWritable(dir string) error {
	if err := dirowner.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(dir, "perigee-*.tmp")
	if err != nil {
		return err
	}
	f.Close()
	return os.Remove(f.Name())
}

// backUpBeforeUpgrade saves the state for a return to the earlier release. It reads the journal again, because the view
// has today's form of each record.
func (p *process) backUpBeforeUpgrade(ctx context.Context) error {
	state := new(contents.State)
	if err := p.journal.(storage.Journal).Read(ctx, state); err != nil {
		return err
	}
	if state.Cluster() == nil { // no scheduler has led yet
		return nil
	}
	h := state.Header(p.Config.Cluster, build.Version, time.Now().UTC())
	// Named after the index, so that repeated attempts do not fill the disk.
	name := fmt.Sprintf("perigee-%s-before-upgrade-%d.backup", url.PathEscape(h.Cluster), h.Index)
	path := filepath.Join(p.Config.BackupDir(), name)
	if err := dirowner.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return backupError(err)
	}
	err := backup.Save(path, func(out io.Writer) error {
		_, err := backup.Write(out, h, state.Records(""))
		return err
	})
	if err != nil {
		return backupError(err)
	}
	p.Log.Info("saved a backup before the upgrade; the earlier release can restore it", "path", path, "index", h.Index)
	return nil
}

func backupError(err error) error {
	return fmt.Errorf("save a backup first: %w; make room, or set journal.backup_dir to another directory", err)
}
