package zk

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/store/lease"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

// observe keeps our member znode and the list of members up to date.
func (l *Lease) observe(ctx context.Context) {
	for ctx.Err() == nil {
		s, err := l.session(ctx)
		if err == nil {
			err = l.observeSession(ctx, s)
		}
		if ctx.Err() != nil || errors.Is(err, zookeeper.ErrClosed) {
			return
		}
		l.clearMembers(err)
		// Do not spin on errors other than a lost connection, for which the next attempt blocks.
		_ = retry.Sleep(ctx, 50*time.Millisecond)
	}
}

// sessionWait is how long to wait for a session before reporting why there is none.
const sessionWait = time.Second

func (l *Lease) session(ctx context.Context) (*zookeeper.Session, error) {
	ctx, cancel := context.WithTimeout(ctx, sessionWait)
	defer cancel()
	return l.client.Session(ctx)
}

// clearMembers records that the members are unknown, and why.
func (l *Lease) clearMembers(err error) {
	if !zookeeper.IsRetryable(err) && !errors.Is(err, context.DeadlineExceeded) && err.Error() != l.Problem() {
		l.log.Error("cannot find out which scheduler leads", "error", err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.problem = strings.TrimSuffix(err.Error(), ": "+context.DeadlineExceeded.Error())
	l.setMembers(nil)
}

// observeSession watches the election and the members on one session, until an error occurs.
func (l *Lease) observeSession(ctx context.Context, s *zookeeper.Session) error {
	if err := ensureNode(s, electionNode); err != nil {
		return err
	}
	if err := l.updateMember(s); err != nil {
		return err
	}
	ticker := time.NewTicker(l.o.RefreshInterval)
	defer ticker.Stop()
	for {
		connection := s.Reconnected()
		candidates, candidatesChanged, err := s.WatchChildren(electionNode)
		if err != nil {
			return err
		}
		memberIDs, membersChanged, err := s.WatchChildren(membersNode)
		if err != nil {
			return err
		}
		for rewatch := false; !rewatch; {
			members, err := readMembers(s, candidates, memberIDs)
			if errors.Is(err, zk.ErrNoNode) {
				break // a member has left in the meantime
			}
			if err != nil {
				return err
			}
			l.mu.Lock()
			l.problem = ""
			l.setMembers(members)
			l.mu.Unlock()
			l.compareClocks(members)
			select {
			case <-candidatesChanged:
				rewatch = true
			case <-membersChanged:
				rewatch = true
			case <-connection:
				rewatch = true
				if err := l.waitConnected(ctx, s); err != nil {
					return err
				}
			case <-ticker.C:
				if err := l.updateMember(s); err != nil {
					return err
				}
			case <-s.Expired():
				return zookeeper.ErrSessionExpired
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
}

// waitConnected waits for a connection, until a session timeout after the last response. After that, a different leader
// may have been elected.
func (l *Lease) waitConnected(ctx context.Context, s *zookeeper.Session) error {
	ctx, cancel := context.WithDeadline(ctx, s.LastResponse().Add(s.Timeout()))
	defer cancel()
	return s.Ready(ctx)
}

// setMembers replaces the members. The caller holds mu.
func (l *Lease) setMembers(all []lease.Member) {
	l.members, l.leader = all, ""
	if len(all) > 0 && all[0].Candidate {
		l.leader = all[0].Address
	}
	close(l.changed)
	l.changed = make(chan struct{})
}

// LiveMembers returns the schedulers that are alive, or were until less than a session timeout ago. The client
// itself does not count as one.
func LiveMembers(ctx context.Context, client *zookeeper.Client) ([]lease.Member, error) {
	for {
		s, err := client.Session(ctx)
		if err != nil {
			return nil, err
		}
		members, err := liveMembers(s)
		if err == nil || !errors.Is(err, zk.ErrNoNode) && !zookeeper.IsRetryable(err) || ctx.Err() != nil {
			return members, err
		}
	}
}

func liveMembers(s *zookeeper.Session) ([]lease.Member, error) {
	var names [2][]string
	for i, parent := range []string{electionNode, membersNode} {
		stat, err := s.Exists(parent)
		if err == nil && stat != nil {
			names[i], err = s.Children(parent)
		}
		if err != nil {
			return nil, err
		}
	}
	return readMembers(s, names[0], names[1])
}

// readMembers returns the members in order of succession: candidates first.
func readMembers(s *zookeeper.Session, candidates, memberIDs []string) ([]lease.Member, error) {
	byID := map[string]lease.Member{}
	for _, id := range memberIDs {
		b, _, err := s.Get(membersNode + "/" + id)
		if err != nil {
			return nil, err
		}
		byID[id] = decodeMember(b)
	}
	var all []lease.Member
	for _, n := range sortBySequence(candidates) {
		b, _, err := s.Get(electionNode + "/" + n)
		if err != nil {
			return nil, err
		}
		m := byID[idOf(n)]
		delete(byID, idOf(n))
		m.Address, m.Candidate = string(b), true
		all = append(all, m)
	}
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		all = append(all, byID[id])
	}
	return all, nil
}

// memberJSON is the content of a member znode. Other versions read it, so add fields, but never
// change their meaning.
type memberJSON struct {
	Address  string   `json:"address"`
	Version  string   `json:"version"`
	Features []string `json:"features"`
	Index    uint64   `json:"index"`
	Epoch    uint64   `json:"epoch"`
	SkewMS   *int64   `json:"skew_ms,omitempty"` // how far ZooKeeper's clock is ahead of the member's
	History  *uint64  `json:"history,omitempty"` // index up to which its history is complete

	RecordVersion uint32 `json:"record_version,omitempty"`

	Seen    []api.SeenEntry   `json:"seen,omitempty"`
	Refusal *api.OlderJournal `json:"refusal,omitempty"`
}

// decodeMember reads a member znode. Unreadable content counts as empty, like that of an older version.
func decodeMember(b []byte) lease.Member {
	var f memberJSON
	if json.Unmarshal(b, &f) != nil {
		return lease.Member{}
	}
	m := lease.Member{
		Address:  f.Address,
		Version:  f.Version,
		Features: f.Features,
		Index:    f.Index,
		Epoch:    f.Epoch,
		History:  f.History,

		RecordVersion: f.RecordVersion,
		Seen:          f.Seen,
		Refusal:       f.Refusal,
	}
	if f.SkewMS != nil {
		skew := time.Duration(*f.SkewMS) * time.Millisecond
		m.Skew = &skew
	}
	return m
}

func (l *Lease) encodeMember() []byte {
	f := memberJSON{Address: l.o.Address, Version: l.o.Version, Features: l.o.Features,
		RecordVersion: l.o.RecordVersion}
	f.Index, f.Epoch = l.o.Position()
	if l.o.Continuity != nil {
		f.Seen, f.Refusal = l.o.Continuity()
	}
	if l.o.HistoryIndex != nil {
		f.History = l.o.HistoryIndex()
	}
	if skew, ok := l.accurateSkew(); ok {
		ms := skew.Milliseconds()
		f.SkewMS = &ms
	}
	b, err := json.Marshal(f)
	if err != nil {
		panic(err) // only strings and numbers
	}
	return b
}

// updateMember updates our member znode. A rejected write is only logged, so that watching the election continues.
func (l *Lease) updateMember(s *zookeeper.Session) error {
	err := l.join(s)
	if err == nil {
		err = l.writeAndMeasure(s, l.memberPath(), l.encodeMember())
	}
	if errors.Is(err, zk.ErrNoNode) { // somebody deleted the znode
		l.setJoined(nil)
		err = l.join(s)
	}
	if err == nil || zookeeper.IsRetryable(err) {
		l.memberError = ""
		return err
	}
	if err.Error() != l.memberError {
		l.memberError = err.Error()
		l.log.Error("cannot register with the other schedulers", "error", err)
	}
	return nil
}

// memberPath returns the path of our member znode.
func (l *Lease) memberPath() string { return membersNode + "/" + l.id }

func (l *Lease) setJoined(s *zookeeper.Session) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.joined = s
}

// join creates our member znode once per session.
func (l *Lease) join(s *zookeeper.Session) error {
	l.joinMu.Lock()
	defer l.joinMu.Unlock()
	l.mu.Lock()
	joined := l.joined == s
	l.mu.Unlock()
	if joined {
		return nil
	}
	if err := ensureNode(s, membersNode); err != nil {
		return err
	}
	if err := l.writeAndMeasure(s, membersNode, nil); err != nil { // measures the clock skew for the member znode
		return err
	}
	// Left by an earlier session, or its creation was not acknowledged.
	if err := s.Delete(l.memberPath(), -1); err != nil && !errors.Is(err, zk.ErrNoNode) {
		return err
	}
	if _, err := s.Create(l.memberPath(), l.encodeMember(), zk.FlagEphemeral); err != nil {
		return err
	}
	l.setJoined(s)
	return nil
}
