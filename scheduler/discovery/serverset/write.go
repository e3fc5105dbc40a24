package serverset

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/go-zookeeper/zk"
	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

// targetPacket limits a transaction of several sets, so that none waits long for the others. A single set should
// change atomically, and may take as much as ZooKeeper accepts.
const targetPacket = 128 << 10

// writeLoop writes sets in batches. While all writers are busy, changes accumulate.
func (c *connection) writeLoop(ctx context.Context) error {
	for {
		batch, err := c.takeBatch(ctx)
		if err != nil {
			return err
		}
		if batch, err = c.prepare(ctx, batch); err != nil {
			return err
		}
		for len(batch) > 0 {
			if batch, err = c.writeTxn(batch); err != nil {
				return err
			}
		}
	}
}

// prepare loads sets with unknown state and creates missing parents. It returns the sets for which that
// succeeded.
func (c *connection) prepare(ctx context.Context, batch []*set) ([]*set, error) {
	errs := make([]error, len(batch))
	group, _ := errgroup.WithContext(ctx)
	group.SetLimit(maxReads)
	for i, s := range batch {
		c.mu.Lock()
		known, ready := s.loaded, s.exists || len(s.jobs) == 0
		c.mu.Unlock()
		if known && ready {
			continue
		}
		group.Go(func() error {
			if !known {
				errs[i] = c.loadSet(s)
			}
			if errs[i] == nil && c.needsCreate(s) {
				errs[i] = c.createParents(s.path)
			}
			if isFatal(errs[i]) {
				return errs[i]
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	var good []*set
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, s := range batch {
		if errs[i] != nil {
			c.markFailed(s, errs[i])
			continue
		}
		good = append(good, s)
	}
	return good, nil
}

func (c *connection) needsCreate(s *set) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !s.exists && len(s.jobs) > 0
}

// isFatal reports whether an error affects more than one set.
func isFatal(err error) bool { return zookeeper.IsRetryable(err) || errors.Is(err, errFence) }

// writeTxn writes the first sets of a batch in one transaction, up to the preferred size, and returns
// the rest. A set that is too large takes several transactions.
func (c *connection) writeTxn(batch []*set) (rest []*set, err error) {
	target, err := c.session.Fit(targetPacket)
	if err != nil {
		return nil, err
	}
	var txn []change
	var ends []int // end of each set's changes in txn
	c.mu.Lock()
	bytes := 0
	for _, s := range batch {
		changes := s.changes(c.registry)
		n := bytesOf(changes)
		if len(ends) > 0 && bytes+n > target || removesParent(batch[:len(ends)], s) {
			break
		}
		txn = append(txn, changes...)
		ends = append(ends, len(txn))
		bytes += n
	}
	c.mu.Unlock()
	sets, rest := batch[:len(ends)], batch[len(ends):]
	limit, err := c.session.Fit(bytes)
	for len(txn) > 0 && err == nil {
		n := countFitting(txn, limit)
		if err = c.commit(txn[:n]); err == nil {
			txn = txn[n:]
		}
	}
	if isFatal(err) {
		return nil, err
	}
	for _, p := range c.finish(sets, ends, err) {
		if err := c.prune(path.Dir(p)); err != nil {
			return nil, err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isIdle() {
		return nil, errIdle
	}
	return rest, nil
}

// removesParent reports whether one of some sets is being removed from a path above s. A transaction with both would
// fail however often it is repeated. The caller holds mu.
func removesParent(sets []*set, s *set) bool {
	return slices.ContainsFunc(sets, func(other *set) bool {
		return len(other.jobs) == 0 && isWithin(s.path, other.path)
	})
}

// finish records the result for the sets of a transaction, and returns the paths of removed sets.
func (c *connection) finish(sets []*set, ends []int, err error) (removed []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.handleTxnError(sets, ends, err)
		return nil
	}
	for _, s := range sets {
		c.watch(s)
		c.markWritten(s)
		if c.sets[s.path] == nil {
			removed = append(removed, s.path)
		}
	}
	return removed
}

// handleTxnError finds the set that caused a transaction to fail, and requeues the others.
func (c *connection) handleTxnError(sets []*set, ends []int, err error) {
	cause := -1
	if opErr, ok := errors.AsType[*zookeeper.OpError](err); ok {
		for i := len(ends) - 1; i >= 0 && opErr.Op-1 < ends[i]; i-- { // the first operation checks the fence
			cause = i
		}
	}
	for i, s := range sets {
		switch {
		case i != cause && cause >= 0:
			s.dirty = true
			c.done(s)
		case isConflict(err) && s.attempts < maxConflicts:
			// Someone else has changed the set since it was read.
			s.attempts++
			s.loaded, s.dirty = false, true
			clear(c.knownParents)
			c.done(s)
		default:
			c.markFailed(s, err)
		}
	}
}

// maxConflicts is how often in a row a set may differ from what was read.
const maxConflicts = 5

func isConflict(err error) bool {
	return errors.Is(err, zk.ErrNoNode) || errors.Is(err, zk.ErrNodeExists) || errors.Is(err, zk.ErrNotEmpty)
}

func bytesOf(changes []change) int {
	n := 0
	for _, c := range changes {
		n += c.bytes
	}
	return n
}

// countFitting returns how many changes fit in a packet, but at least one.
func countFitting(changes []change, limit int) int {
	n := 0
	for i, c := range changes {
		if n += c.bytes; n > limit && i > 0 {
			return i
		}
	}
	return len(changes)
}

// errFence means that the fence has changed.
var errFence = errors.New("the fence was changed")

// commit performs all changes in one transaction, or none if this leader no longer holds the fence.
func (c *connection) commit(changes []change) error {
	ops := make([]zookeeper.Op, len(changes)+1)
	ops[0] = zookeeper.Check(c.registry.path[1:], c.fence)
	for i := range changes {
		ops[i+1] = changes[i].op
	}
	err := c.session.Multi(ops...)
	var opErr *zookeeper.OpError
	if errors.As(err, &opErr) && opErr.Op == 0 {
		return errFence // acquireFence finds out who holds it
	}
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, change := range changes {
		change.done()
	}
	return nil
}

// createParents creates missing parents of a path.
func (c *connection) createParents(p string) error {
	c.parentsMu.Lock()
	defer c.parentsMu.Unlock()
	return c.createAll(path.Dir(p))
}

// createAll creates p and its missing parents. The caller holds parentsMu.
func (c *connection) createAll(p string) error {
	c.mu.Lock()
	created := c.knownParents[p]
	c.mu.Unlock()
	if p == "/" || created {
		return nil
	}
	stat, err := c.session.Exists(p[1:])
	if err != nil {
		return err
	}
	if stat == nil {
		if err := c.createAll(path.Dir(p)); err != nil {
			return err
		}
		if err := c.commit(c.createChanges(p)); err != nil && !errors.Is(err, zk.ErrNodeExists) {
			return fmt.Errorf("create %s: %w", p, err)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.knownParents[p] = true
	return nil
}

// createChanges returns the changes that create a znode in which others may create their own.
func (c *connection) createChanges(p string) []change {
	c.mu.Lock()
	defer c.mu.Unlock()
	create := c.registry.createNode(p, nil, func() {})
	create.request.(*zk.CreateRequest).Acl = c.registry.parentACL
	changes := []change{create}
	if created := entryName(createdEntry, "", p); !c.registry.has(created) {
		changes = append(changes, c.registry.addEntry(created))
	}
	return changes
}

// prune removes a znode that this cluster created if it is empty, and then its parents in the same way.
func (c *connection) prune(p string) error {
	c.parentsMu.Lock()
	defer c.parentsMu.Unlock()
	for ; p != "/"; p = path.Dir(p) {
		changes := c.removeChanges(p)
		if changes == nil {
			return nil
		}
		err := c.commit(changes)
		if errors.Is(err, zk.ErrNoNode) { // someone else has removed it
			err = c.commit(changes[1:])
		}
		if isFatal(err) {
			return err
		}
		if err != nil { // not empty
			return nil
		}
	}
	return nil
}

// removeChanges returns the changes that remove a znode, or nil if this cluster did not create it or still
// needs it.
func (c *connection) removeChanges(p string) []change {
	c.mu.Lock()
	defer c.mu.Unlock()
	created := entryName(createdEntry, "", p)
	if !c.registry.has(created) || c.sets[p] != nil {
		return nil
	}
	delete(c.knownParents, p)
	return []change{c.registry.deleteNode(p, func() {}), c.registry.removeEntry(created)}
}
