package zk

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/perigee-sched/perigee/scheduler/store/lease"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

// term is one period of leadership: one znode on one session.
type term struct {
	lease   *Lease
	session *zookeeper.Session
	node    string
	members []lease.Member // when it began

	lost     chan struct{}
	lostOnce sync.Once
	stop     context.CancelFunc
	done     chan struct{} // closed when renewals have stopped
}

// startTerm starts a term. Its first renewal proves that the session is alive, however old the znode is.
func (l *Lease) startTerm(s *zookeeper.Session, node string, members []lease.Member) (*term, error) {
	if err := l.renew(s, node); err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	t := &term{
		lease: l, session: s, node: node, members: members,
		lost: make(chan struct{}), stop: stop, done: make(chan struct{}),
	}
	l.mu.Lock()
	l.current, l.leader = t, l.o.Address
	l.mu.Unlock()
	l.workers.Go(func() error { defer close(t.done); t.renewLoop(ctx); return nil })
	return t, nil
}

// renew writes to our znode. Success proves that the session is alive.
func (l *Lease) renew(s *zookeeper.Session, node string) error {
	return l.writeAndMeasure(s, node, []byte(l.o.Address))
}

// renewLoop renews the lease until the term ends.
func (t *term) renewLoop(ctx context.Context) {
	defer t.end()
	ticker := time.NewTicker(t.session.Timeout() / 6)
	defer ticker.Stop()
	for {
		stat, changed, err := t.session.Watch(t.node)
		switch {
		case err == nil && stat == nil, errors.Is(err, zookeeper.ErrSessionExpired):
			return
		case err != nil:
			changed = nil
		}
		for rewatch := false; !rewatch; {
			select {
			case <-changed: // fires for our own renewals, too
				rewatch = true
			case <-ticker.C:
				rewatch = true
				if err := t.lease.renew(t.session, t.node); errors.Is(err, zk.ErrNoNode) ||
					errors.Is(err, zookeeper.ErrSessionExpired) {
					return
				}
			case <-t.session.Expired():
				return
			case <-ctx.Done():
				return
			}
		}
	}
}

func (t *term) end() {
	t.lostOnce.Do(func() {
		close(t.lost)
		t.lease.mu.Lock()
		defer t.lease.mu.Unlock()
		if t.lease.current == t {
			t.lease.current = nil
		}
	})
}

// Deadline implements lease.Term.
func (t *term) Deadline() time.Time {
	select {
	case <-t.lost:
		return time.Time{}
	default:
		return t.session.Deadline()
	}
}

// Members implements lease.Electorate.
func (t *term) Members() []lease.Member { return t.members }

// Lost implements lease.Term.
func (t *term) Lost() <-chan struct{} { return t.lost }

// Release implements lease.Term. After an error, the other schedulers must wait for the session to expire.
func (t *term) Release(ctx context.Context) error {
	t.stop()
	t.end()
	<-t.done
	for {
		err := t.session.Delete(t.node, -1)
		if err == nil || errors.Is(err, zk.ErrNoNode) || errors.Is(err, zookeeper.ErrSessionExpired) {
			return nil
		}
		if !zookeeper.IsConnectionLost(err) {
			return err
		}
		if err := t.session.Ready(ctx); errors.Is(err, zookeeper.ErrSessionExpired) {
			return nil
		} else if err != nil {
			return err
		}
	}
}
