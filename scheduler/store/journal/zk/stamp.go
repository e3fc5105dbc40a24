package zk

import (
	"errors"
	"fmt"

	zklib "github.com/go-zookeeper/zk"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

// stamp tells apart entries with the same index. There can be two if ZooKeeper has returned from an older copy of its
// data.
type stamp struct {
	epoch uint64
	at    int64
}

func stampOf(e *record.Entry) stamp { return stamp{e.GetEpoch(), e.GetAt()} }

// checkUnchanged returns journal.ErrBehind unless the log still has the entry that a cursor has read last. Later
// entries would not continue the reader's state otherwise.
func checkUnchanged(s session, c *cursor) error {
	if c.last == (stamp{}) {
		return nil
	}
	index := c.next - 1
	path := logPath(index)
	b, err := readNode(s, path)
	if errors.Is(err, zklib.ErrNoNode) { // this server may lag
		if err = s.Sync(logNode); err == nil {
			b, err = readNode(s, path)
		}
	}
	if errors.Is(err, zklib.ErrNoNode) {
		return fmt.Errorf("entry %d is gone: %w", index, journal.ErrBehind)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", s.Path(path), err)
	}
	e, err := decodeEntry(s.Path(path), index, b)
	if err == nil && stampOf(e) != c.last {
		return fmt.Errorf("entry %d was replaced: %w", index, journal.ErrBehind)
	}
	return err
}
