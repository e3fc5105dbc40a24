package zk

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/store/lease"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

const fastRefresh = 20 * time.Millisecond // for RefreshInterval

// awaitMembers waits until the lease's members satisfy a condition, and returns them.
func awaitMembers(t *testing.T, l *Lease, desc string, satisfy func([]lease.Member) bool) []lease.Member {
	t.Helper()
	deadline := time.After(timeout)
	for {
		all, changed := l.Members()
		if satisfy(all) {
			return all
		}
		select {
		case <-changed:
		case <-deadline:
			require.Fail(t, desc, "%+v", all)
		}
	}
}

func TestMembersPublishStatus(t *testing.T) {
	t.Parallel()
	chroot := server.Chroot(t)
	var index atomic.Uint64
	a := open(t, chroot,
		Options{Address: "a:1", Version: "1.4.0", Features: []string{"x", "y"}, RefreshInterval: fastRefresh,
			Position: func() (uint64, uint64) { return index.Load(), 7 }})
	b := open(t, chroot, Options{
		Address: "b:1", Version: "1.5.0", Features: []string{"y", "z"}, RefreshInterval: fastRefresh,
	})
	acquire(t, b)
	acquireAsync(t, a)
	// As while loading its journal.
	c := open(t, chroot, Options{Address: "c:1", Version: "1.5.0", Features: []string{}, RefreshInterval: fastRefresh})
	index.Store(50)
	for _, l := range []*Lease{a, b, c} {
		all := awaitMembers(t, l, "three members, the first of which leads", func(all []lease.Member) bool {
			unmeasured := func(m lease.Member) bool { return m.Skew == nil } // before the first measurement
			return len(all) == 3 && all[0].Address == "b:1" && all[1].Index == 50 && all[1].Candidate &&
				!slices.ContainsFunc(all, unmeasured)
		})
		for i := range all {
			require.Less(t, all[i].Skew.Abs(), 2*time.Second)
			all[i].Skew = nil
		}
		require.Equal(t, []lease.Member{
			{Address: "b:1", Version: "1.5.0", Features: []string{"y", "z"}, Candidate: true},
			{Address: "a:1", Version: "1.4.0", Features: []string{"x", "y"}, Index: 50, Epoch: 7, Candidate: true},
			{Address: "c:1", Version: "1.5.0", Features: []string{}},
		}, all)
	}
	index.Store(51)
	awaitMembers(t, b, "how far a is", func(all []lease.Member) bool { return all[1].Index == 51 })
	require.NoError(t, c.Close())
	c.client.Close()
	awaitMembers(t, b, "c has gone", func(all []lease.Member) bool { return len(all) == 2 })
}

// A candidate without a member znode is listed, and so is a member with fields of a later version.
func TestMembersOfOtherVersions(t *testing.T) {
	t.Parallel()
	a := open(t, server.Chroot(t), Options{Address: "a:1"})
	acquire(t, a)
	s, err := a.client.Session(t.Context())
	require.NoError(t, err)
	_, err = s.Create(electionNode+"/0011223344556677-", []byte("older:1"), zk.FlagEphemeral|zk.FlagSequence)
	require.NoError(t, err)
	_, err = s.Create(membersNode+"/8899aabbccddeeff", []byte(`{"address":"newer:1","more":{}}`), zk.FlagEphemeral)
	require.NoError(t, err)
	awaitMembers(t, a, "both are listed", func(all []lease.Member) bool { return len(all) == 3 })
	all, _ := a.Members()
	require.Equal(t, []lease.Member{{Address: "older:1", Candidate: true}, {Address: "newer:1"}}, all[1:])
}

// A member rejoins after its znode was deleted or its session expired.
func TestMemberRejoins(t *testing.T) {
	t.Parallel()
	chroot := server.Chroot(t)
	p, err := zktest.NewProxy(server.Server(t).Address)
	require.NoError(t, err)
	t.Cleanup(p.Close)
	a := open(t, chroot, Options{Address: "a:1", RefreshInterval: fastRefresh}, p.Address)
	b := open(t, chroot, Options{Address: "b:1", RefreshInterval: fastRefresh})
	both := func(all []lease.Member) bool { return len(all) == 2 }
	awaitMembers(t, b, "both", both)
	s, err := b.client.Session(t.Context())
	require.NoError(t, err)
	require.NoError(t, s.Delete(a.memberPath(), -1))
	awaitMembers(t, b, "both again", both)

	p.Cut(true)
	awaitMembers(t, b, "a has gone", func(all []lease.Member) bool { return len(all) == 1 })
	require.Eventually(t, func() bool { return strings.Contains(a.Problem(), p.Address) }, timeout, time.Millisecond,
		"a says why it knows nothing")
	all, _ := a.Members()
	require.Empty(t, all)
	require.Empty(t, b.Problem())
	p.Restore()
	awaitMembers(t, b, "both on another session", both)
	awaitMembers(t, a, "both", both)
	require.Empty(t, a.Problem())
}

// logBuffer is a log in memory.
type logBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (s *logBuffer) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.buf.Write(b)
}

func (s *logBuffer) logger() *slog.Logger { return slog.New(slog.NewTextHandler(s, nil)) }

func (s *logBuffer) linesWith(text string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var found []string
	for line := range strings.Lines(s.buf.String()) {
		if strings.Contains(line, text) {
			found = append(found, line)
		}
	}
	return found
}

// Differing clocks are logged, with the difference and the scheduler, once until the difference changes.
func TestSkewBetweenSchedulersIsLogged(t *testing.T) {
	t.Parallel()
	chroot := server.Chroot(t)
	var ahead atomic.Int64
	clock := func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	logs := [3]logBuffer{}
	rounds := [3]atomic.Uint64{}
	var all [3]*Lease
	for i, now := range []func() time.Time{clock, time.Now, time.Now} {
		all[i] = open(t, chroot, Options{Address: string(rune('a'+i)) + ":1", Now: now, RefreshInterval: fastRefresh,
			Logger:   logs[i].logger(),
			Position: func() (uint64, uint64) { return rounds[i].Add(1), 0 }})
	}
	// awaitRefresh waits until each scheduler has measured, reported and compared its clock again.
	awaitRefresh := func() {
		t.Helper()
		for i := range all {
			now := rounds[i].Load()
			for k := range all {
				awaitMembers(t, all[k], "all look at all", func(members []lease.Member) bool {
					for _, m := range members {
						if m.Address == all[i].o.Address && m.Index > now+2 {
							return true
						}
					}
					return false
				})
			}
		}
	}
	const differ, agree = "clocks of two schedulers differ", "agree again"
	// count checks that each log has the wanted number of lines with text, and gets no more.
	count := func(text string, want ...int) {
		t.Helper()
		for i := range logs {
			require.Eventually(t, func() bool { return len(logs[i].linesWith(text)) >= want[i] }, timeout,
				time.Millisecond, "%s of %s", text, all[i].o.Address)
		}
		awaitRefresh()
		for i := range logs {
			require.Len(t, logs[i].linesWith(text), want[i], "%s of %s", text, all[i].o.Address)
		}
	}
	awaitRefresh()
	count(differ, 0, 0, 0)
	ahead.Store(int64(90 * time.Second))
	count(differ, 2, 1, 1)
	require.Contains(t, logs[1].linesWith(differ)[0], "of=a:1")
	require.Regexp(t, `ahead=-(1m29|1m30)\.?\d*s`, logs[1].linesWith(differ)[0])
	require.Contains(t, logs[1].linesWith(differ)[0], "check the time service")
	skew, known := all[0].Skew()
	require.True(t, known)
	require.InDelta(t, -90, skew.Seconds(), 2, "ZooKeeper's is behind a's")
	ahead.Store(int64(-40 * time.Second))
	count(differ, 4, 2, 2)
	ahead.Store(0)
	count(agree, 2, 1, 1)
	count(differ, 4, 2, 2)
}

// The wait for a new connection counts from the last response, so attempts to connect must not renew that.
func TestSilentLink_ClearsTheMembers(t *testing.T) {
	t.Parallel()
	proxy, err := zktest.NewProxy(server.Server(t).Address)
	require.NoError(t, err)
	t.Cleanup(proxy.Close)
	l := open(t, server.Chroot(t), Options{Address: "a:1"}, proxy.Address)
	awaitMembers(t, l, "it is a member", func(all []lease.Member) bool { return len(all) == 1 })
	s, err := l.client.Session(t.Context())
	require.NoError(t, err)
	disconnected := s.Reconnected()
	proxy.DropResponses(true)
	<-disconnected
	noticedAt := time.Now()
	awaitMembers(t, l, "the members are unknown", func(all []lease.Member) bool { return len(all) == 0 })
	require.NotZero(t, s.LastResponse())
	require.True(t, s.LastResponse().Before(noticedAt))
}
