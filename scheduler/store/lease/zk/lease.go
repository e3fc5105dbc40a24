// Package zk elects one of the schedulers that share a ZooKeeper.
//
// Each candidate has an ephemeral sequential znode with its address, and the lowest one leads. A waiting
// candidate watches only the znode before its own, so that the end of a leadership wakes only one of them.
//
// Each live scheduler also has an ephemeral member znode with its version, its position in the journal and its clock
// skew. A candidate gives up its turn while a member with older records is alive: see older.go.
//
// Package zookeeper provides sessions and connections. The journal fences a leader whose lease has ended.
package zk

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/store/lease"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

const (
	electionNode = "election"
	membersNode  = "members"
)

// Options configures a Lease.
type Options struct {
	Address  string       // of this scheduler, as others reach it
	Version  string       // of the program
	Features []string     // of this version; see lease.Member
	Logger   *slog.Logger // nil disables logging

	// RecordVersion is that of lease.Member.
	RecordVersion uint32
	// Position returns the index and epoch of the last journal entry in the state that this scheduler serves. Nil
	// reports 0.
	Position func() (index, epoch uint64)
	// HistoryIndex returns the index up to which this scheduler's history is complete, or nil if it has no history. A
	// nil function reports nothing.
	HistoryIndex func() *uint64
	// Continuity, if not nil, returns Seen and Refusal of lease.Member.
	Continuity func() ([]api.SeenEntry, *api.OlderJournal)
	// Now is the wall clock. It defaults to time.Now.
	Now func() time.Time
	// RefreshInterval is how often to update our member znode and read the others. It defaults to 10 s.
	RefreshInterval time.Duration
}

// Lease implements lease.Lease.
type Lease struct {
	client  *zookeeper.Client
	o       Options
	id      string // in the names of our znodes, to find one whose creation was not acknowledged
	log     *slog.Logger
	stop    context.CancelFunc
	workers errgroup.Group
	joinMu  sync.Mutex // held while our member znode is created

	memberError string // last error of writing our member znode; used only by observe

	mu      sync.Mutex
	leader  string
	members []lease.Member // in order of succession, as last observed
	changed chan struct{}  // closed when members change
	problem string         // why the members are unknown
	joined  *zookeeper.Session
	clock   skew
	current *term
}

// New starts to watch the election. It returns immediately, even if ZooKeeper is unreachable.
func New(client *zookeeper.Client, o Options) (*Lease, error) {
	if o.Address == "" {
		return nil, errors.New("lease: the address of this scheduler is not given")
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Position == nil {
		o.Position = func() (uint64, uint64) { return 0, 0 }
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.RefreshInterval == 0 {
		o.RefreshInterval = 10 * time.Second
	}
	var id [8]byte
	_, _ = rand.Read(id[:]) // never fails
	ctx, stop := context.WithCancel(context.Background())
	l := &Lease{
		client: client, o: o, id: hex.EncodeToString(id[:]), log: o.Logger, stop: stop, changed: make(chan struct{}),
	}
	l.workers.Go(func() error { l.observe(ctx); return nil })
	return l, nil
}

// Leader implements lease.Lease.
func (l *Lease) Leader() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leader
}

// Members implements lease.Membership.
func (l *Lease) Members() ([]lease.Member, <-chan struct{}) {
	self := decodeMember(l.encodeMember())
	l.mu.Lock()
	defer l.mu.Unlock()
	all := slices.Clone(l.members)
	for i := range all {
		if all[i].Address == l.o.Address { // our own data is more recent
			self.Candidate = all[i].Candidate
			all[i] = self
		}
	}
	return all, l.changed
}

// Problem returns why the members are unknown, or "" if they are known.
func (l *Lease) Problem() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.problem
}

// Close implements lease.Lease. It releases the current term.
func (l *Lease) Close() error {
	l.mu.Lock()
	current := l.current
	l.mu.Unlock()
	var err error
	if current != nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		err = current.Release(ctx)
	}
	l.stop()
	_ = l.workers.Wait()
	return err
}

// Acquire implements lease.Lease. It survives lost connections and expired sessions, and fails only if ctx ends or
// ZooKeeper rejects a request.
func (l *Lease) Acquire(ctx context.Context) (lease.Term, error) {
	for {
		t, err := l.campaign(ctx)
		switch {
		case err == nil:
			return t, nil
		case errors.Is(err, errOlderIsAlive):
			l.log.Info("leaving the leadership to an older scheduler until it is upgraded too", "reason", err)
			continue
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case !zookeeper.IsRetryable(err):
			return nil, fmt.Errorf("stand for election: %w", err)
		}
		l.log.Info("rejoining the leader election", "error", err)
	}
}

// campaign joins the election on one session and waits until this scheduler is elected.
func (l *Lease) campaign(ctx context.Context) (_ *term, err error) {
	s, err := l.client.Session(ctx)
	if err != nil {
		return nil, err
	}
	if err := ensureNode(s, electionNode); err != nil {
		return nil, err
	}
	if err := l.join(s); err != nil { // a candidate without a member znode would be taken for an older version
		return nil, err
	}
	if err := l.awaitOlderCandidate(ctx, s); err != nil {
		return nil, err
	}
	node, err := l.createCandidate(s)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil { // if this fails, too, the next attempt deletes the znode
			_ = s.Delete(node, -1)
		}
	}()
	for {
		prev, err := predecessor(s, node)
		if err != nil {
			return nil, err
		}
		if prev == "" {
			members, err := stableMembers(s)
			if err != nil {
				return nil, err
			}
			if err := l.checkNoneOlder(members); err != nil {
				return nil, err
			}
			return l.startTerm(s, node, members)
		}
		stat, gone, err := s.Watch(prev)
		if err != nil {
			return nil, err
		}
		if stat == nil {
			continue
		}
		select {
		case <-gone:
		case <-s.Expired():
			return nil, zookeeper.ErrSessionExpired
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func ensureNode(s *zookeeper.Session, node string) error {
	stat, err := s.Exists(node)
	if err != nil || stat != nil {
		return err
	}
	if _, err = s.Create(node, nil, 0); errors.Is(err, zk.ErrNodeExists) {
		err = nil
	}
	return err
}

// createCandidate creates our candidate znode on this session and returns its path.
func (l *Lease) createCandidate(s *zookeeper.Session) (string, error) {
	names, err := s.Children(electionNode)
	if err != nil {
		return "", err
	}
	for _, n := range names {
		if idOf(n) != l.id {
			continue
		}
		// This znode belongs to an earlier session, which may expire at any time, or its creation
		// was not acknowledged.
		if err := s.Delete(electionNode+"/"+n, -1); err != nil && !errors.Is(err, zk.ErrNoNode) {
			return "", err
		}
	}
	return s.Create(electionNode+"/"+l.id+"-", []byte(l.o.Address), zk.FlagEphemeral|zk.FlagSequence)
}

// idOf returns a candidate's id, which also names its member znode.
func idOf(candidate string) string {
	id, _, _ := strings.Cut(candidate, "-")
	return id
}

// sequence returns the number that ZooKeeper appended to a name.
func sequence(name string) string { return name[max(0, len(name)-10):] }

func sortBySequence(names []string) []string {
	slices.SortFunc(names, func(a, b string) int { return strings.Compare(sequence(a), sequence(b)) })
	return names
}

// predecessor returns the znode before node, or "" if node is the lowest.
func predecessor(s *zookeeper.Session, node string) (string, error) {
	names, err := s.Children(electionNode)
	if err != nil {
		return "", err
	}
	prev := ""
	for _, n := range sortBySequence(names) {
		if electionNode+"/"+n == node {
			return prev, nil
		}
		prev = electionNode + "/" + n
	}
	return "", fmt.Errorf("%w: %s was deleted by somebody", zookeeper.ErrSessionExpired, s.Path(node))
}
