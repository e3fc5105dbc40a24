package fault

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// journalReader reads a journal in ZooKeeper entry by entry as it grows, with the time of each. It connects
// to the servers directly and not through the schedulers' proxies.
type journalReader struct {
	conn   *zk.Conn
	chroot string

	mu      sync.Mutex
	index   uint64 // of the last entry read
	open    []entry
	epochs  []*epoch
	history map[string][]version // by key, oldest first
	events  []journalEvent
	groups  []group
	failed  error
}

type entry struct {
	*record.Entry
	at time.Time // in milliseconds, rounded down
}

// epoch is a leadership.
type epoch struct {
	number  uint64
	at      time.Time // time of its first group
	writer  string    // URL of the scheduler
	who     string    // the scheduler's process
	version string
}

func (e *epoch) String() string {
	if e == nil {
		return "none"
	}
	return fmt.Sprintf("%d at %s, that of %s", e.number, e.at.Format("15:04:05.000"), e.writer)
}

// version is the state of a record as of an entry; nil if it was deleted.
type version struct {
	at     time.Time
	index  uint64
	epoch  *epoch
	record proto.Message
}

// group is a set of records that were written together.
type group struct {
	at   time.Time
	last uint64
	puts map[string]proto.Message
}

// journalEvent is an event in the journal.
type journalEvent struct {
	index   uint64
	ordinal int
	*record.Event
}

// newJournalReader starts to read a journal, which need not exist yet.
func newJournalReader(t *testing.T, servers []string, credentials, chroot string) *journalReader {
	t.Helper()
	conn, _, err := zk.Connect(servers, longSession, zk.WithLogInfo(false), zk.WithLogger(nopLogger{}))
	require.NoError(t, err)
	zktest.Authorize(t, conn, credentials)
	c := &journalReader{conn: conn, chroot: chroot, history: map[string][]version{}}
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		c.run(ctx)
	}()
	t.Cleanup(func() {
		stop()
		<-done
		conn.Close()
	})
	return c
}

// nopLogger suppresses messages about lost connections, which the tests cause on purpose.
type nopLogger struct{}

func (nopLogger) Printf(string, ...any) {}

// run reads entries until ctx is done. It polls, because the library has a data race when it restores
// watches after a lost connection.
func (c *journalReader) run(ctx context.Context) {
	for ctx.Err() == nil {
		path := fmt.Sprintf("%s/log/%010d", c.chroot, c.index+1)
		text, stat, err := c.conn.Get(path)
		if err == nil {
			c.addEntry(path, text, time.UnixMilli(stat.Ctime))
			continue
		}
		select {
		case <-time.After(100 * time.Millisecond): // not written yet, or ZooKeeper is down
		case <-ctx.Done():
		}
	}
}

func (c *journalReader) addEntry(path string, text []byte, at time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, err := decodeEntry(text)
	if err == nil && e.Index != c.index+1 {
		err = fmt.Errorf("it calls itself %d", e.Index)
	}
	if n := len(c.epochs); err == nil && n > 0 && e.Epoch < c.epochs[n-1].number {
		err = fmt.Errorf("it is of epoch %d, the one before of epoch %d", e.Epoch, c.epochs[n-1].number)
	}
	c.index++
	if err != nil {
		c.fail("%s: %v", path, err)
		return
	}
	if n := len(c.open); n > 0 && c.open[n-1].Epoch != e.Epoch {
		c.open = nil // left incomplete by its writer
	}
	c.open = append(c.open, entry{e, at})
	if e.Continued {
		return
	}
	c.apply(c.open)
	c.open = nil
}

// layoutMarkPrefix begins the key of the put that shuts out earlier releases.
const layoutMarkPrefix = "job/ - "

func decodeEntry(text []byte) (*record.Entry, error) {
	if len(text) < 4 ||
		crc32.Checksum(text[4:], crc32.MakeTable(crc32.Castagnoli)) != binary.LittleEndian.Uint32(text) {
		return nil, errors.New("its checksum is wrong")
	}
	e := new(record.Entry)
	err := proto.Unmarshal(text[4:], e)
	e.Puts = slices.DeleteFunc(e.Puts, func(p *record.Put) bool { return strings.HasPrefix(p.Key, layoutMarkPrefix) })
	return e, err
}

// isOnlySuspect reports whether a group only writes or deletes the watchdog's suspect record. A leader whose load is
// slow does so before it has written its own record.
func isOnlySuspect(entries []entry) bool {
	e := entries[0]
	keys := slices.Clone(e.Deletes)
	for _, p := range e.Puts {
		keys = append(keys, p.Key)
	}
	return len(entries) == 1 && len(e.Events) == 0 && len(keys) > 0 &&
		!slices.ContainsFunc(keys, func(key string) bool { return key != record.KeySuspect })
}

// apply applies a complete group.
func (c *journalReader) apply(entries []entry) {
	if isOnlySuspect(entries) {
		return
	}
	last := entries[len(entries)-1]
	g := group{at: last.at, last: last.Index, puts: map[string]proto.Message{}}
	ep := c.epochOf(entries)
	for _, e := range entries {
		for _, p := range e.Puts {
			m, err := migrate.Decode(p.Key, p.Value) // nil if this version does not know the type
			if err != nil {
				c.fail("entry %d: %v", e.Index, err)
				continue
			}
			c.history[p.Key] = append(c.history[p.Key], version{last.at, e.Index, ep, m})
			g.puts[p.Key] = m
		}
		for _, key := range e.Deletes {
			c.history[key] = append(c.history[key], version{at: last.at, index: e.Index, epoch: ep})
		}
		for i, b := range e.Events {
			ev := new(record.Event)
			if err := proto.Unmarshal(b, ev); err != nil {
				c.fail("entry %d, event %d: %v", e.Index, i, err)
			}
			c.events = append(c.events, journalEvent{e.Index, i, ev})
		}
	}
	c.groups = append(c.groups, g)
}

// isMigration reports whether a group raises the version of the records, which a leader does before it writes its own
// record. The states of these tests need only one group for that.
func (c *journalReader) isMigration(entries []entry) bool {
	before, last := c.history[record.KeyCluster], entries[len(entries)-1]
	i := slices.IndexFunc(last.Puts, func(p *record.Put) bool { return p.Key == record.KeyCluster })
	if len(before) == 0 || i < 0 || len(last.Events) > 0 {
		return false
	}
	after := new(record.Cluster)
	return proto.Unmarshal(last.Puts[i].Value, after) == nil &&
		after.RecordVersion > before[len(before)-1].record.(*record.Cluster).RecordVersion
}

// epochOf returns the epoch of a group. The first group of an epoch contains the leader's record, which
// later groups must not change.
func (c *journalReader) epochOf(entries []entry) *epoch {
	var leader *record.Leader
	for _, e := range entries {
		for _, p := range e.Puts {
			if p.Key == record.KeyLeader {
				leader = new(record.Leader)
				if err := proto.Unmarshal(p.Value, leader); err != nil {
					c.fail("entry %d: %v", e.Index, err)
				}
			}
		}
	}
	if leader == nil && c.isMigration(entries) {
		return c.epochs[len(c.epochs)-1] // it restates what the earlier release has written
	}
	first := entries[0]
	if n := len(c.epochs); n == 0 || c.epochs[n-1].number != first.Epoch {
		if leader == nil {
			c.fail("epoch %d begins with entry %d, which does not say who leads", first.Epoch, first.Index)
			leader = new(record.Leader)
		}
		c.epochs = append(c.epochs, &epoch{
			first.Epoch, entries[len(entries)-1].at, leader.Address, leader.Scheduler, leader.Version,
		})
	}
	ep := c.epochs[len(c.epochs)-1]
	if leader != nil && leader.Scheduler != ep.who {
		c.fail("entry %d: %s leads in epoch %d, which is that of %s",
			first.Index, leader.Scheduler, first.Epoch, ep.who)
	}
	return ep
}

// fail records a violation. It must be called with mu held.
func (c *journalReader) fail(format string, args ...any) {
	if c.failed == nil {
		c.failed = violation{fmt.Errorf("the journal: "+format, args...)}
	}
}

// catchUp waits until everything written so far was read.
func (c *journalReader) catchUp() error {
	if _, err := c.conn.Sync(c.chroot); err != nil {
		return fmt.Errorf("read the journal: %w", err)
	}
	names, _, err := c.conn.Children(c.chroot + "/log")
	if err != nil {
		return fmt.Errorf("read the journal: %w", err)
	}
	return pollUntil(timeout, func() error {
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, name := range names {
			if index, err := strconv.ParseUint(name, 10, 64); err != nil || index > c.index {
				return errors.Join(err, fmt.Errorf("the journal is at entry %d, and read through %d", index, c.index))
			}
		}
		return nil
	})
}

// read calls f while holding the lock.
func (c *journalReader) read(f func() error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return errors.Join(c.failed, f())
}

// versionsUntil returns the versions of a record up to a time.
func (c *journalReader) versionsUntil(key string, at time.Time) []version {
	all := c.history[key]
	n := len(all)
	for n > 0 && all[n-1].at.After(at) {
		n--
	}
	return all[:n]
}

// epochAt returns the epoch at a time, or nil before the first.
func (c *journalReader) epochAt(at time.Time) *epoch {
	for n := len(c.epochs) - 1; n >= 0; n-- {
		if !c.epochs[n].at.After(at) {
			return c.epochs[n]
		}
	}
	return nil
}

// taskVersionsUntil returns the versions of a task's record up to a time.
func (c *journalReader) taskVersionsUntil(id string, at time.Time) []*record.Task {
	var all []*record.Task
	for _, v := range c.versionsUntil(record.TaskKey(id), at) {
		t, _ := v.record.(*record.Task) // nil if it was deleted
		all = append(all, t)
	}
	return all
}

// tasks calls f with the last version of each task up to a time.
func (c *journalReader) tasks(until time.Time, f func(*record.Task) error) error {
	for key := range c.history {
		if !strings.HasPrefix(key, record.PrefixTask) {
			continue
		}
		versions := c.versionsUntil(key, until)
		for n := len(versions) - 1; n >= 0; n-- {
			if t, ok := versions[n].record.(*record.Task); ok {
				// Lost runs are deleted and relaunched immediately.
				if n < len(versions)-1 && t.Run != "" && !t.State.Terminal() {
					t = t.Copy()
					t.State = record.TaskState_TASK_STATE_LOST
				}
				if err := f(t); err != nil {
					return err
				}
				break
			}
		}
	}
	return nil
}

// violation is an error that does not disappear by waiting.
type violation struct{ error }

func (v violation) Unwrap() error { return v.error }

func violationf(format string, args ...any) error { return violation{fmt.Errorf(format, args...)} }
