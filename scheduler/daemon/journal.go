package daemon

import (
	"context"
	"fmt"
	"time"

	"github.com/perigee-sched/perigee/internal/build"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/storage"
)

// openJournal opens the configured journal.
func (p *process) openJournal(ctx context.Context) (err error) {
	if p.openStorage != nil {
		p.journal, p.lease = p.openStorage(p.url, announcedFeatures)
		return nil
	}
	p.storage, err = storage.Connect(ctx, p.Config, p.Log)
	if err != nil {
		return err
	}
	if err := p.refuseSecondCluster(ctx); err != nil {
		return err
	}
	mode := storage.Join
	if p.NewCluster {
		mode = storage.Create
	}
	j, err := p.storage.Open(ctx, mode)
	if storage.IsMissing(err) && p.storage.ZooKeeper != nil {
		return fmt.Errorf(
			"%w. If the path is mistyped, correct it; to create a new cluster there, use `perigee state create`", err)
	}
	if err != nil {
		return err
	}
	p.journal = j
	return p.prepareUpgrade(ctx, j)
}

// openLease joins the leader election. From here on this scheduler's status is published to the others,
// so everything in that status must be open before.
func (p *process) openLease() (err error) {
	if p.openStorage != nil {
		return nil
	}
	p.lease, err = p.storage.Lease(storage.LeaseOptions{Address: p.url, Version: build.Version,
		Features: announcedFeatures,
		Position: p.journalPosition, HistoryIndex: p.historyProgress, RefreshInterval: publishInterval, Now: p.Now,
		Continuity: p.continuity, RecordVersion: record.Version, Logger: p.Log.With("part", "lease")})
	return err
}

// publishInterval is how often schedulers publish their progress to each other. Finished records stay in the
// journal until all histories are known to have them.
const publishInterval = 3 * time.Second

// historyProgress returns the progress of this scheduler's own history, or nil if it has none.
func (p *process) historyProgress() *uint64 {
	if p.history == nil {
		return nil
	}
	through, shared := p.history.Through()
	if shared {
		return nil
	}
	return &through
}

// journalPosition returns this scheduler's position in the journal, which it publishes to the others.
func (p *process) journalPosition() (index, epoch uint64) {
	e := p.engineRef.Load()
	if e == nil {
		return 0, 0
	}
	v := e.View()
	return v.Index, v.Epoch
}
