package freshness

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/store/lease"
)

const (
	probeTimeout = time.Second
	// silentAfter is how many probes in a row must time out before requests stop waiting for a peer.
	silentAfter = 3
	// forgetAfter is how long a peer is remembered that has left the election and does not respond.
	forgetAfter = time.Minute
)

// ErrSilent means that a peer did not respond in time.
var ErrSilent = fmt.Errorf("it did not respond within %s", probeTimeout)

// peer is another scheduler that is, or was, a member of the election.
type peer struct {
	member   lease.Member // its last report to the election
	seenAt   time.Time    // when it last was a member, or responded
	timeouts int          // of the latest probes, in a row
}

// Status requests the status of a peer. It fails at once for a silent one.
func (m *Monitor) Status(ctx context.Context, address string) (*api.Scheduler, error) {
	if m.IsSilent(address) {
		return nil, ErrSilent
	}
	return m.fetch(ctx, address)
}

// IsSilent reports whether a peer is frozen, or packets to it are dropped.
func (m *Monitor) IsSilent(address string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.peers[address]
	return p != nil && p.timeouts >= silentAfter
}

// Absent returns the last known peers that are not among the members, by address.
func (m *Monitor) Absent(members []lease.Member) (absent []lease.Member) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, address := range slices.Sorted(maps.Keys(m.peers)) {
		if !isMember(members, address) {
			absent = append(absent, m.peers[address].member)
		}
	}
	return absent
}

func isMember(members []lease.Member, address string) bool {
	return slices.ContainsFunc(members, func(m lease.Member) bool { return m.Address == address })
}

// peersToProbe updates the known peers. Every check probes the first ones: the presumed leader, and peers in trouble.
// The others matter only if the leader is not among those.
func (m *Monitor) peersToProbe(local Local, leader string) (first, others []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.remember(local)
	for _, address := range slices.Sorted(maps.Keys(m.peers)) {
		if address == leader || m.peers[address].timeouts > 0 || !isMember(local.Members, address) {
			first = append(first, address)
		} else {
			others = append(others, address)
		}
	}
	return first, others
}

// remember records the members, and forgets peers only while the members are known. The caller holds mu.
func (m *Monitor) remember(local Local) {
	for _, member := range local.Members {
		p := m.peerAt(member.Address)
		p.member = member
		p.seenAt = time.Now()
	}
	if len(local.Members) == 0 && local.Writer != "" { // it may have been cut off before its first check
		m.peerAt(local.Writer)
	}
	maps.DeleteFunc(m.peers, func(address string, p *peer) bool {
		isGone := len(local.Members) > 0 && time.Since(p.seenAt) > forgetAfter
		return isGone || address == local.Address
	})
}

// peerAt returns a peer, which it adds if necessary. The caller holds mu.
func (m *Monitor) peerAt(address string) *peer {
	if m.peers[address] == nil {
		m.peers[address] = &peer{member: lease.Member{Address: address}, seenAt: time.Now()}
	}
	return m.peers[address]
}

// probeAll returns the statuses of the peers that respond.
func (m *Monitor) probeAll(ctx context.Context, addresses []string) []*api.Scheduler {
	all := make([]*api.Scheduler, len(addresses))
	var wg sync.WaitGroup
	for i, address := range addresses {
		wg.Go(func() { all[i] = m.probe(ctx, address) })
	}
	wg.Wait()
	return slices.DeleteFunc(all, func(s *api.Scheduler) bool { return s == nil })
}

// probe returns the status of a peer, or nil, and records the outcome.
func (m *Monitor) probe(ctx context.Context, address string) *api.Scheduler {
	status, err := m.fetch(ctx, address)
	self := m.opts.Local().Address
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.peerAt(address)
	if errors.Is(err, ErrSilent) {
		p.timeouts++
		return nil
	}
	p.timeouts = 0
	if err != nil {
		return nil
	}
	p.seenAt = time.Now()
	for _, other := range status.Schedulers { // some may have joined since this scheduler was cut off
		if other != self {
			m.peerAt(other)
		}
	}
	return status
}

func (m *Monitor) fetch(ctx context.Context, address string) (*api.Scheduler, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	status, err := m.opts.Fetch(ctx, address)
	if errors.Is(err, context.DeadlineExceeded) {
		return nil, ErrSilent
	}
	return status, err
}
