package zk

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

// layoutVersion is the version of the whole znode format. A scheduler can open its own layout and older ones.
const layoutVersion = 3

const layoutFormat = "perigee journal, layout %d\n"

// parseLayout returns the layout in a znode, or a *journal.LayoutError if only a newer version can read it.
func parseLayout(path string, b []byte) (layout int, err error) {
	if _, err := fmt.Sscanf(string(b), layoutFormat, &layout); err != nil || layout < 1 {
		return 0, corruptf(path, "has no valid layout number")
	}
	return layout, checkSupported(path, layout)
}

func checkSupported(path string, layout int) error {
	if layout > layoutVersion {
		return &journal.LayoutError{Where: path, Found: layout, Supported: layoutVersion}
	}
	return nil
}

// layoutMark is the last put of each entry. Schedulers read the layout znode only when they open the journal, so it
// cannot stop an older standby that was cut off during the upgrade. This put does: it looks like a job that cannot be
// decoded, which ends that scheduler with an error that quotes the key. Only readers of this layout drop it.
var layoutMark = &record.Put{
	Key: fmt.Sprintf("%s - a newer Perigee has raised the journal to layout %d: upgrade this scheduler",
		record.PrefixJob, layoutVersion),
	Value: []byte{0xff},
}

// encodedLayoutMark adds the mark to an encoded entry, since concatenated messages are merged.
var encodedLayoutMark, _ = proto.Marshal(&record.Entry{Puts: []*record.Put{layoutMark}})

func dropLayoutMark(e *record.Entry) {
	if n := len(e.Puts); n > 0 && e.Puts[n-1].Key == layoutMark.Key {
		e.Puts = e.Puts[:n-1]
	}
}

// IsOutdated implements journal.Upgrader.
func (j *Journal) IsOutdated(ctx context.Context) (bool, error) {
	s, err := j.sessions(ctx)
	if err != nil {
		return false, err
	}
	b, _, err := s.Get(layoutNode)
	if err != nil {
		return false, fmt.Errorf("read %s: %w", s.Path(layoutNode), err)
	}
	layout, err := parseLayout(s.Path(layoutNode), b)
	return layout < layoutVersion, err
}

// Upgrade implements journal.Upgrader.
func (j *Journal) Upgrade(ctx context.Context) error {
	j.mu.Lock()
	err, isLeading := j.checkOpen(ctx), j.leading
	s, epoch, version := j.session, j.pos.Epoch, j.epochVersion
	j.mu.Unlock()
	if err != nil {
		return err
	}
	if !isLeading {
		return journal.Rejected("lead first")
	}
	if err := j.wrapFenced(raiseLayout(s, epoch, version)); err != nil {
		return fmt.Errorf("upgrade journal: %w", err)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.epochVersion = version + 1
	return nil
}

// raiseLayout sets the current layout, unless the epoch has ended. That increments the version of the epoch's znode.
func raiseLayout(s session, epoch uint64, epochVersion int32) error {
	return s.Multi(zookeeper.Set(epochNode, encodeEpoch(epoch, layoutVersion), epochVersion),
		zookeeper.Set(layoutNode, fmt.Appendf(nil, layoutFormat, layoutVersion), -1))
}
