package zk

import (
	"errors"
	"fmt"
	"strconv"

	zklib "github.com/go-zookeeper/zk"
)

// From layout 3, the epoch's znode repeats the layout. Whoever leads has to read it first, so a scheduler that does not
// know the layout can neither lead nor fence the leader.
const (
	epochFormat   = "epoch %d, layout %d"
	unnamedLayout = 0 // layouts 1 and 2 store only the number
)

func encodeEpoch(epoch uint64, layout int) []byte {
	if layout == unnamedLayout {
		return strconv.AppendUint(nil, epoch, 10)
	}
	return fmt.Appendf(nil, epochFormat, epoch, layout)
}

// storedEpoch is the epoch's znode.
type storedEpoch struct {
	number  uint64
	layout  int
	version int32 // of the znode
}

func readEpoch(s session) (storedEpoch, error) {
	path := s.Path(epochNode)
	b, stat, err := s.Get(epochNode)
	if errors.Is(err, zklib.ErrNoNode) {
		return storedEpoch{}, corruptf(path, "the znode is missing")
	}
	if err != nil {
		return storedEpoch{}, fmt.Errorf("read %s: %w", path, err)
	}
	e := storedEpoch{version: stat.Version}
	e.number, err = strconv.ParseUint(string(b), 10, 64)
	if err == nil {
		return e, nil
	}
	if _, err := fmt.Sscanf(string(b), epochFormat, &e.number, &e.layout); err != nil {
		return storedEpoch{}, corruptf(path, "does not hold an epoch")
	}
	return e, checkSupported(path, e.layout)
}

// raiseEpoch fences all earlier epochs by starting a new one, which is greater than floor. It keeps the layout.
func raiseEpoch(s session, floor uint64) (epoch uint64, version int32, err error) {
	for {
		stored, err := readEpoch(s)
		if err != nil {
			return 0, 0, err
		}
		epoch = max(stored.number, floor) + 1
		stat, err := s.Set(epochNode, encodeEpoch(epoch, stored.layout), stored.version)
		if err == nil {
			return epoch, stat.Version, nil
		}
		if !errors.Is(err, zklib.ErrBadVersion) {
			return 0, 0, fmt.Errorf("raise the epoch: %w", err)
		}
		if err := s.Sync(epochNode); err != nil { // another scheduler raised it, or this server lags
			return 0, 0, err
		}
	}
}
