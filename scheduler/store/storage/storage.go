// Package storage opens the journal that journal.url names, and the election that belongs to it: a
// directory, whose only scheduler always leads, or a path in ZooKeeper.
//
// It is the only package that chooses between the two. The scheduler, the tools that work while no
// scheduler runs, and the doctor all use it.
package storage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"time"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
	"github.com/perigee-sched/perigee/scheduler/store/journal/file"
	journalzk "github.com/perigee-sched/perigee/scheduler/store/journal/zk"
	"github.com/perigee-sched/perigee/scheduler/store/lease"
	"github.com/perigee-sched/perigee/scheduler/store/lease/static"
	leasezk "github.com/perigee-sched/perigee/scheduler/store/lease/zk"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

// Timeout is how long an operation waits for ZooKeeper.
const Timeout = 20 * time.Second

// Storage is where a cluster keeps its state. It must be closed after its journal and its lease.
type Storage struct {
	ZooKeeper *zookeeper.Client // nil for a directory
	config    *config.Server
	log       *slog.Logger
}

// Connect connects to ZooKeeper if the state is there. It opens and creates nothing yet.
func Connect(ctx context.Context, c *config.Server, log *slog.Logger) (*Storage, error) {
	s := &Storage{config: c, log: log}
	servers, path, ok := c.Journal.ZooKeeper()
	if !ok {
		return s, nil
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	var err error
	s.ZooKeeper, err = zookeeper.Connect(ctx,
		zookeeper.Options{Servers: servers, Chroot: path, Credentials: c.Journal.Credentials,
			TLS: zookeeper.TLS(c.Journal.TLS), SessionTimeout: c.Journal.SessionTimeout.Std(),
			Logger: log.With("part", "zookeeper")})
	if err != nil {
		return nil, s.wrapError(err)
	}
	return s, nil
}

// CreateCluster creates the journal of a new cluster in ZooKeeper, unless it exists already.
func CreateCluster(ctx context.Context, c *config.Server, log *slog.Logger) (created bool, err error) {
	s, err := Connect(ctx, c, log)
	if err != nil {
		return false, err
	}
	defer s.Close()
	if s.ZooKeeper == nil {
		return false, s.wrapError(errors.New("a scheduler makes a journal in a directory by itself"))
	}
	if err := s.refuseOpenJournal(ctx); err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	if created, err = journalzk.Create(ctx, s.ZooKeeper, c.Cluster); err != nil {
		return false, s.wrapError(err)
	}
	return created, nil
}

// Close closes the connection to ZooKeeper.
func (s *Storage) Close() {
	if s.ZooKeeper != nil {
		s.ZooKeeper.Close()
	}
}

func (s *Storage) wrapError(err error) error {
	return fmt.Errorf("journal.url %s: %w", s.config.Journal.URL, err)
}

// Mode is the purpose for which a journal is opened.
type Mode int

const (
	// Join is for a scheduler. It creates a journal in a directory, but not in ZooKeeper, where a missing
	// journal may mean that the path is mistyped.
	Join Mode = iota
	// Create is like Join, but creates a journal in ZooKeeper, too.
	Create
	// Restore replaces the journal's content, even if an earlier restore did not finish.
	Restore
)

// Journal is an open journal. A journal in ZooKeeper is also a journal.Follower.
type Journal interface {
	journal.Restorer
	journal.Upgrader
	// Read replays everything durable to apply, as Lead does, but changes nothing.
	Read(ctx context.Context, apply journal.Applier) error
}

// Open opens the journal for writes. IsMissing and IsInUse classify some of its errors.
func (s *Storage) Open(ctx context.Context, mode Mode) (Journal, error) {
	log := s.log.With("part", "journal")
	if s.ZooKeeper == nil {
		j, err := file.Open(s.config.Journal.Dir(), file.Options{Logger: log, Restore: mode == Restore})
		if err != nil {
			return nil, err
		}
		return j, nil
	}
	if mode != Join {
		if err := s.refuseOpenJournal(ctx); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	j, err := journalzk.Open(ctx, s.ZooKeeper,
		journalzk.Options{Cluster: s.config.Cluster, Create: mode != Join, Restore: mode == Restore, Logger: log})
	if err != nil {
		return nil, s.wrapError(err)
	}
	return j, nil
}

// Read replays the journal to apply without changing anything. In ZooKeeper, schedulers can use the journal meanwhile,
// and cluster, unless empty, must match the journal's. Read returns the name of the journal's cluster, or "" for a
// directory, which does not store it.
func (s *Storage) Read(ctx context.Context, cluster string, apply journal.Applier) (string, error) {
	log := s.log.With("part", "journal")
	if s.ZooKeeper == nil {
		return "", file.Read(ctx, s.config.Journal.Dir(), file.Options{Logger: log}, apply)
	}
	openCtx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	j, err := journalzk.Open(openCtx, s.ZooKeeper, journalzk.Options{Cluster: cluster, ReadOnly: true, Logger: log})
	if err != nil {
		return "", s.wrapError(err)
	}
	defer j.Close()
	if cluster, err = j.Cluster(openCtx); err != nil {
		return "", err
	}
	return cluster, j.Read(ctx, apply)
}

// IsMissing reports whether an error means that there is no journal yet, nor anything else in its place.
func IsMissing(err error) bool {
	var missing *journalzk.MissingError
	return errors.Is(err, file.ErrNoJournal) || errors.Is(err, fs.ErrNotExist) ||
		errors.As(err, &missing) && len(missing.Holds) == 0
}

// IsInUse reports whether an error means that another process has the journal's directory open.
func IsInUse(err error) bool { return errors.As(err, new(*file.InUseError)) }

// LeaseOptions describe a candidate. A directory uses only Address.
type LeaseOptions = leasezk.Options

// Lease returns the candidacy of a scheduler. In ZooKeeper, the others see it from now on. In a directory
// it always leads, because the journal's lock keeps all others out.
func (s *Storage) Lease(o LeaseOptions) (lease.Lease, error) {
	if s.ZooKeeper == nil {
		return static.New(o.Address), nil
	}
	l, err := leasezk.New(s.ZooKeeper, o)
	if err != nil {
		return nil, err
	}
	return l, nil
}

// Members returns the live schedulers, including any that died less than a session timeout ago. For a directory it
// returns nil: Open detects whether a scheduler uses it.
func (s *Storage) Members(ctx context.Context) ([]lease.Member, error) {
	if s.ZooKeeper == nil {
		return nil, nil
	}
	members, err := leasezk.LiveMembers(ctx, s.ZooKeeper)
	if err != nil {
		return nil, s.wrapError(fmt.Errorf("list the schedulers: %w", err))
	}
	return members, nil
}
