// Package zk stores a journal in ZooKeeper, where several schedulers share it: one leads and appends, the others
// follow.
//
// DESIGN.md describes the znodes and the effect of each failure. Package zookeeper provides the
// connection, its sessions and the chroot. Package lease/zk elects the leader on the same session.
// Package journal defines the contract, and package journaltest tests it.
package zk

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	zklib "github.com/go-zookeeper/zk"

	"github.com/perigee-sched/perigee/scheduler/store/journal"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

// Options selects the journal and how to open it.
type Options struct {
	Cluster  string       // name of the cluster; Open rejects another cluster's journal
	Create   bool         // create the journal if it is missing; otherwise Open returns a *MissingError
	ReadOnly bool         // for Read only; without Cluster it accepts the journal of any cluster
	Restore  bool         // open for a restore, even if an earlier one did not finish
	Logger   *slog.Logger // nil disables logging
}

// session is the part of *zookeeper.Session that a journal uses. Tests make some calls fail.
type session interface {
	Get(p string) ([]byte, *zklib.Stat, error)
	Exists(p string) (*zklib.Stat, error)
	Watch(p string) (*zklib.Stat, <-chan zklib.Event, error)
	Children(p string) ([]string, error)
	Sync(p string) error
	Set(p string, content []byte, version int32) (*zklib.Stat, error)
	Multi(ops ...zookeeper.Op) error
	Fit(bytes int) (int, error)
	Path(p string) string
	Expired() <-chan struct{}
	Reconnected() <-chan struct{}
}

// Journal implements journal.Follower in ZooKeeper.
type Journal struct {
	sessions func(ctx context.Context) (session, error)
	log      *slog.Logger
	restore  bool
	stat     atomic.Pointer[journal.Stat]
	attempt  atomic.Int64 // number of attempts to write a snapshot's znode, used in its name

	// compactMu excludes operations that must not run during a Compact. Lock it before mu.
	compactMu sync.Mutex

	// cursor is the progress of Follow. Only the goroutine that uses the journal accesses it.
	cursor *cursor

	// mu guards the fields below. It is never held during a request to ZooKeeper.
	mu           sync.Mutex
	closed       bool
	leading      bool
	failed       bool    // the last append was fenced, or its outcome is unknown
	session      session // of this leadership
	epochVersion int32   // version of the epoch znode in this leadership
	pos          journal.Position
	last         stamp       // of the last entry that this leadership has read or tried to append
	snapshot     snapshotRef // the newest; zero if there is none
	damaged      map[string]bool
	size         logSize
	spare        []byte // an entry that is durable, and so can be overwritten by the next

	// pending is the encoded group whose outcome is unknown, without the entries that are known to be
	// durable.
	pending *batch
}

// Open opens the journal at the client's chroot. The caller still has to close the client.
func Open(ctx context.Context, client *zookeeper.Client, o Options) (*Journal, error) {
	if o.Create {
		if err := client.MakeChroot(ctx); err != nil {
			return nil, fmt.Errorf("open journal: %w", err)
		}
	}
	j, err := open(ctx, o, func(ctx context.Context) (session, error) { return client.Session(ctx) })
	if missing, ok := errors.AsType[*MissingError](err); ok {
		missing.Near, _ = client.FindNearby(ctx, layoutNode, manifestNode) // an error here only leaves out the hint
		return nil, fmt.Errorf("open journal: %w", missing)
	}
	return j, err
}

// Create makes a journal at the client's chroot, unless the cluster already has one there.
func Create(ctx context.Context, client *zookeeper.Client, cluster string) (created bool, err error) {
	if err := client.MakeChroot(ctx); err != nil {
		return false, fmt.Errorf("create journal: %w", err)
	}
	s, err := client.Session(ctx)
	if err == nil {
		created, err = checkOrCreate(s, Options{Cluster: cluster, Create: true})
	}
	if err != nil {
		return false, fmt.Errorf("create journal: %w", err)
	}
	return created, nil
}

func open(ctx context.Context, o Options, sessions func(context.Context) (session, error)) (*Journal, error) {
	j := &Journal{sessions: sessions, log: o.Logger, restore: o.Restore, damaged: map[string]bool{}}
	if j.log == nil {
		j.log = slog.New(slog.DiscardHandler)
	}
	j.stat.Store(new(journal.Stat))
	s, err := j.sessions(ctx)
	created := false
	if err == nil {
		created, err = checkOrCreate(s, o)
	}
	if err != nil {
		return nil, fmt.Errorf("open journal: %w", err)
	}
	if o.Create && !o.Restore && !created {
		j.log.Warn("joining the existing cluster despite --new-cluster; remove the flag from the service's unit, "+
			"because it turns a mistyped path into a new cluster", "path", s.Path(""))
	}
	return j, nil
}

func (j *Journal) checkOpen(ctx context.Context) error {
	if j.closed {
		return journal.ErrClosed
	}
	return ctx.Err()
}

// Stat implements journal.Journal. It counts znodeBytes for each znode in addition to the content. It is
// valid during Follow, too.
func (j *Journal) Stat() journal.Stat { return *j.stat.Load() }

// publishStat updates the result of Stat. The caller holds mu.
func (j *Journal) publishStat(last uint64) {
	j.stat.Store(&journal.Stat{
		Index: last, LogBytes: j.size.bytes(),
		Snapshot: j.snapshot.Index, SnapshotBytes: j.snapshot.Bytes, SnapshotRecords: j.snapshot.Records,
	})
}

// Close implements journal.Journal. It waits for a running Compact; cancel its context first.
func (j *Journal) Close() error {
	j.compactMu.Lock()
	defer j.compactMu.Unlock()
	j.mu.Lock()
	defer j.mu.Unlock()
	j.closed, j.leading = true, false
	return nil
}
