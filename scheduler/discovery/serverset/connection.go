package serverset

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

// connection is a connection to an ensemble. It ends with the first error, because the outcome of
// pending writes is then unknown and everything must be read again.
type connection struct {
	*ensemble
	session *zookeeper.Session
	fence   int32 // version of the registry's znode
	group   *errgroup.Group
	ctx     context.Context // context of group

	parentsMu    sync.Mutex      // held while creating or removing parents of ServerSets
	knownParents map[string]bool // existing parents; guarded by the ensemble's lock
}

const (
	numWriters = 4  // concurrent writers
	maxReads   = 32 // concurrent reads per writer
)

// run acquires the fence, and then writes and watches sets until the first error.
func (c *connection) run(ctx context.Context) error {
	if err := c.acquireFence(); err != nil {
		return err
	}
	names, err := c.session.Children(c.registry.path[1:])
	if err != nil {
		return err
	}
	c.setOutage(nil)
	orphans := c.loadRegistry(names)
	c.group, c.ctx = errgroup.WithContext(ctx)
	for range numWriters {
		c.group.Go(func() error { return c.writeLoop(c.ctx) })
	}
	c.group.Go(func() error { return c.watchConnection(c.ctx) })
	c.group.Go(c.syncExternals)
	c.group.Go(func() error {
		for _, p := range orphans {
			if err := c.prune(p); err != nil {
				return err
			}
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.isIdle() {
			return errIdle
		}
		return nil
	})
	err = c.group.Wait()
	c.resetSets()
	return err
}

// acquireFence raises the fence. From then on, ZooKeeper rejects pending writes of earlier leaders and
// earlier connections.
func (c *connection) acquireFence() error {
	node := c.registry.path[1:]
	for {
		data, stat, err := c.session.Get(node)
		if errors.Is(err, zk.ErrNoNode) {
			if !c.leads() { // someone may have deleted a later leader's registry
				return errNoLease
			}
			if err := c.createRegistry(); err != nil {
				return err
			}
			continue
		}
		if err != nil {
			return fmt.Errorf("read %s: %w", c.registry.path, err)
		}
		holder, err := parseFence(data)
		if err != nil {
			return fmt.Errorf("%s has no valid fence: delete it if no cluster uses it", c.registry.path)
		}
		if holder.compare(c.term) > 0 {
			return errDeposed
		}
		stat, err = c.session.Set(node, c.term.fence(), stat.Version)
		if errors.Is(err, zk.ErrBadVersion) || errors.Is(err, zk.ErrNoNode) {
			continue
		}
		if err != nil {
			return fmt.Errorf("write %s: %w", c.registry.path, err)
		}
		c.fence = stat.Version
		return nil
	}
}

// createRegistry creates the registry.
func (c *connection) createRegistry() error {
	for _, r := range []*zk.CreateRequest{
		{Path: root, Acl: c.registry.parentACL},
		{Path: c.registry.path, Data: term{}.fence(), Acl: c.registry.privateACL},
	} {
		err := c.session.Multi(func(*zookeeper.Session) any { return r })
		if err != nil && !errors.Is(err, zk.ErrNodeExists) {
			return fmt.Errorf("create %s: %w", r.Path, err)
		}
	}
	return nil
}

// loadRegistry loads the registry and queues all sets, including those that are no longer needed. It returns
// the znodes that the cluster created and that have no set below them.
func (c *connection) loadRegistry(names []string) (orphans []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.registry.load(names)
	var created []string
	for _, name := range names {
		switch kind, team, p := parseEntry(name); kind {
		case setEntry:
			s := c.getSet(p)
			s.team = team
			s.updateOwner()
		case createdEntry:
			created = append(created, p)
		}
	}
	needed := map[string]bool{}
	for p, s := range c.sets {
		s.loaded, s.watched, s.retryAt, s.attempts = false, false, time.Time{}, 0
		c.enqueue(s)
		for ; p != "/" && !needed[p]; p = path.Dir(p) {
			needed[p] = true
		}
	}
	if len(c.queue) > 0 { // some may have been queued before
		signal(c.ready)
	}
	return slices.DeleteFunc(created, func(p string) bool { return needed[p] })
}

// resetSets resets the sets that were being written.
func (c *connection) resetSets() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.sets {
		s.loaded, s.busy, s.dirty = false, false, false
	}
}

// watchConnection returns an error if the connection is lost and not restored soon.
func (c *connection) watchConnection(ctx context.Context) error {
	for {
		changed := c.session.Reconnected()
		waitCtx, cancel := context.WithTimeout(ctx, connectTimeout)
		err := c.session.Ready(waitCtx)
		cancel()
		if err != nil {
			return err
		}
		select {
		case <-changed:
		case <-c.session.Expired():
			return zookeeper.ErrSessionExpired
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// loadSet reads the members of a set.
func (c *connection) loadSet(s *set) error {
	names, err := c.session.Children(s.path[1:])
	if errors.Is(err, zk.ErrNoNode) {
		c.mu.Lock()
		defer c.mu.Unlock()
		s.loaded, s.exists, s.hasForeign, s.present = true, false, false, map[string]bool{}
		return nil
	}
	if err != nil {
		return err
	}
	c.mu.Lock()
	want, registered := s.wanted(), len(c.registry.entriesFor(s.path)) > 0
	var foreign []string
	for _, name := range names {
		if !isMember(name) && !c.registry.has(entryName(createdEntry, "", path.Join(s.path, name))) {
			foreign = append(foreign, name)
		}
	}
	c.mu.Unlock()
	if !registered && len(foreign) > 0 {
		slices.Sort(foreign)
		return &foreignPathError{fmt.Sprintf("%s is not a ServerSet: it has %s", s.path, english.List(foreign, 3))}
	}
	have := map[string]bool{}
	for _, name := range names {
		if !mayBeOurs(name) {
			continue
		}
		if !want[name] {
			data, _, err := c.session.Get(path.Join(s.path, name)[1:])
			if errors.Is(err, zk.ErrNoNode) || err == nil && ownerOf(data) != c.owner() {
				continue
			}
			if err != nil {
				return err
			}
		}
		have[name] = true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s.loaded, s.exists, s.hasForeign, s.present = true, true, len(have) < len(names), have
	return nil
}

// owner returns the owner in the metadata of this cluster's members.
func (e *ensemble) owner() string { return path.Base(e.registry.path) }

// foreignPathError means that a path belongs to someone else.
type foreignPathError struct{ reason string }

func (e *foreignPathError) Error() string { return e.reason }
