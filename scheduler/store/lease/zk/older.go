package zk

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/go-zookeeper/zk"

	"github.com/perigee-sched/perigee/scheduler/store/lease"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

// The first newer leader upgrades the journal, which ends all older schedulers. So a candidate gives up its turn while
// one of them is alive, even one that is starting or between two terms. It still queues behind them, because their
// checks of freshness take a scheduler that is no candidate for one that is cut off.

// errOlderIsAlive means that a candidate has given up its turn.
var errOlderIsAlive = errors.New("an older scheduler is alive")

// stableMembers is like liveMembers, but starts over if a member leaves meanwhile.
func stableMembers(s *zookeeper.Session) ([]lease.Member, error) {
	for {
		if members, err := liveMembers(s); !errors.Is(err, zk.ErrNoNode) {
			return members, err
		}
	}
}

// olderOf returns the members that cannot read this scheduler's records, in the same order.
func (l *Lease) olderOf(members []lease.Member) []lease.Member {
	return slices.DeleteFunc(slices.Clone(members), func(m lease.Member) bool {
		return m.RecordVersion >= l.o.RecordVersion
	})
}

func (l *Lease) checkNoneOlder(members []lease.Member) error {
	if older := l.olderOf(members); len(older) > 0 {
		return fmt.Errorf("%w: %s has version %s", errOlderIsAlive, older[0].Address, older[0].Version)
	}
	return nil
}

// awaitOlderCandidate waits until there is an older candidate to queue behind, or no older scheduler at all.
func (l *Lease) awaitOlderCandidate(ctx context.Context, s *zookeeper.Session) error {
	for {
		_, changed := l.Members()
		members, err := stableMembers(s)
		older := l.olderOf(members)
		if err != nil || len(older) == 0 || older[0].Candidate {
			return err
		}
		select {
		case <-changed:
		case <-s.Expired():
			return zookeeper.ErrSessionExpired
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
