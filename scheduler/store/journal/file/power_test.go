package file

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

// powerDisk simulates a disk with a page cache that a power cut loses. Any unsynced sector may or may not
// have been written, and any directory change may be undone. As on Linux, a failed sync drops the data
// that it should write, and a later sync does not write it either.
type powerDisk struct {
	realDisk
	mu      sync.Mutex
	rng     *rand.Rand
	visible map[string]*inode // by path, as the running process sees it
	durable map[string]*inode // by path, as stored on the disk
	budget  int               // operations until the power cut
	flaky   int               // one in this many syncs fails; 0 for none
}

type inode struct {
	now, durable []byte
	dirty        map[int]bool // sectors
}

const sector = 64 // small, so that frames tear

var errPower = errors.New("power is cut")

func newPowerDisk(rng *rand.Rand) *powerDisk {
	return &powerDisk{rng: rng, visible: map[string]*inode{}, durable: map[string]*inode{}}
}

// spend counts one operation against the budget. The caller holds mu.
func (d *powerDisk) spend() error {
	d.budget--
	if d.budget < 0 {
		return errPower
	}
	return nil
}

func (d *powerDisk) open(path string, flag int) (handle, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.spend(); err != nil {
		return nil, err
	}
	f, err := d.realDisk.open(path, flag)
	if err != nil {
		return nil, err
	}
	if d.visible[path] == nil || flag&os.O_TRUNC != 0 {
		d.visible[path] = &inode{dirty: map[int]bool{}}
	}
	return &powerFile{handle: f, disk: d, inode: d.visible[path]}, nil
}

func (d *powerDisk) rename(from, to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.spend(); err != nil {
		return err
	}
	d.visible[to] = d.visible[from]
	delete(d.visible, from)
	return d.realDisk.rename(from, to)
}

func (d *powerDisk) remove(path string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.spend(); err != nil {
		return err
	}
	delete(d.visible, path)
	return d.realDisk.remove(path)
}

func (d *powerDisk) syncDir(string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.spend(); err != nil {
		return err
	}
	d.durable = maps.Clone(d.visible)
	return nil
}

type powerFile struct {
	handle
	disk  *powerDisk
	inode *inode
}

func (f *powerFile) WriteAt(b []byte, offset int64) (int, error) {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	n, short := len(b), error(nil)
	if f.disk.budget < 0 {
		return 0, errPower
	}
	if err := f.disk.spend(); err != nil {
		n, short = f.disk.rng.IntN(len(b)+1), err // cut off in the middle of the write
	}
	f.inode.write(b[:n], int(offset))
	if _, err := f.handle.WriteAt(b[:n], offset); err != nil {
		return 0, err
	}
	return n, short
}

func (i *inode) write(b []byte, offset int) {
	i.resize(max(len(i.now), offset+len(b)))
	copy(i.now[offset:], b)
	for s := offset / sector; s*sector < offset+len(b); s++ {
		i.dirty[s] = true
	}
}

func (i *inode) resize(size int) {
	if size > len(i.now) {
		i.now = append(i.now, make([]byte, size-len(i.now))...)
	}
	i.now = i.now[:size:size]
}

func (f *powerFile) Truncate(size int64) error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if err := f.disk.spend(); err != nil {
		return err
	}
	f.inode.resize(int(size))
	return f.handle.Truncate(size)
}

func (f *powerFile) Sync() error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if err := f.disk.spend(); err != nil {
		return err
	}
	i := f.inode
	if f.disk.flaky > 0 && f.disk.rng.IntN(f.disk.flaky) == 0 {
		i.durable = i.afterPowerCut(f.disk.rng) // the process sees these sectors as clean, but they may not be on disk
		i.dirty = map[int]bool{}
		return errFault
	}
	i.durable = i.merge(func(s int) bool { return i.dirty[s] }, len(i.now))
	i.dirty = map[int]bool{}
	return nil
}

// merge returns the durable content, with the chosen sectors replaced by what the process sees.
func (i *inode) merge(chosen func(sector int) bool, size int) []byte {
	b := make([]byte, size)
	copy(b, i.durable)
	for s := 0; s*sector < size; s++ {
		if from, to := s*sector, min((s+1)*sector, size, len(i.now)); from < to && chosen(s) {
			copy(b[from:to], i.now[from:to])
		}
	}
	return b
}

// afterPowerCut returns a possible content of an inode after a power cut: some dirty sectors are written, and the
// size is the old one, the new one or one between.
func (i *inode) afterPowerCut(rng *rand.Rand) []byte {
	size := len(i.durable)
	if grown := len(i.now) - size; grown > 0 {
		size += rng.IntN(grown + 1)
	} else if rng.IntN(2) == 0 {
		size = len(i.now)
	}
	return i.merge(func(s int) bool { return i.dirty[s] && rng.IntN(2) == 0 }, size)
}

// cutPower writes the disk's contents after a power cut to dir, and continues from that state.
func (d *powerDisk) cutPower(dir string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	left := map[string]*inode{}
	paths := slices.Compact(slices.Sorted(func(yield func(string) bool) {
		for _, names := range []map[string]*inode{d.visible, d.durable} {
			for p := range names {
				if !yield(p) {
					return
				}
			}
		}
	}))
	contents := map[*inode]*inode{}
	for _, p := range paths {
		names := d.durable
		if d.rng.IntN(2) == 0 {
			names = d.visible
		}
		i := names[p]
		if i == nil {
			continue
		}
		if contents[i] == nil {
			b := i.afterPowerCut(d.rng)
			contents[i] = &inode{now: b, durable: slices.Clone(b), dirty: map[int]bool{}}
		}
		left[p] = contents[i]
	}
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for p, i := range left {
		if err := os.WriteFile(p, i.now, 0o600); err != nil {
			return err
		}
	}
	d.visible, d.durable = left, maps.Clone(left)
	return nil
}

// A power cut at any operation, with any part of the unsynced data on disk, loses no acknowledged entry
// and invents none. Data from a failed sync is not trusted later.
func TestPowerCut(t *testing.T) {
	t.Parallel()
	for _, flaky := range []int{0, 7} {
		for seed := range uint64(40) {
			t.Run(fmt.Sprintf("flaky %d seed %d", flaky, seed), func(t *testing.T) {
				t.Parallel()
				cutRepeatedly(t, rand.New(rand.NewPCG(seed, uint64(flaky))), flaky)
			})
		}
	}
}

func cutRepeatedly(t *testing.T, rng *rand.Rand, flaky int) {
	dir := filepath.Join(t.TempDir(), "journal")
	disk := newPowerDisk(rng)
	var acknowledged []*record.Entry // each in its own group
	for boot := range 12 {
		disk.budget, disk.flaky = rng.IntN(120), flaky
		unknown := runUntilCut(t, dir, disk, rng, &acknowledged)
		require.NoError(t, disk.cutPower(dir))

		disk.budget, disk.flaky = 1<<30, 0
		j, err := Open(dir, Options{disk: disk, segmentBytes: 1 << 10})
		require.NoError(t, err, "life %d", boot)
		var found wholeState
		_, err = j.Lead(t.Context(), &found)
		require.NoError(t, err, "life %d", boot)
		if n := len(acknowledged); found.last == uint64(n)+1 && unknown != nil {
			acknowledged = append(acknowledged, unknown)
		}
		require.Equal(t, uint64(len(acknowledged)), found.last, "life %d", boot)
		for i, e := range found.entries {
			want := acknowledged[found.last-uint64(len(found.entries))+uint64(i)]
			require.True(t, proto.Equal(want, e), "boot %d: entry %d", boot, e.GetIndex())
		}
		require.Equal(t, stateOf(acknowledged), found.records, "life %d", boot)
		require.NoError(t, j.Close())
	}
}

// runUntilCut appends and compacts until the power is cut, and returns the entry whose outcome is unknown.
// The process may also end after a failed sync. Whatever the next process then reads counts as acknowledged.
func runUntilCut(
	t *testing.T, dir string, disk *powerDisk, rng *rand.Rand, acknowledged *[]*record.Entry,
) (unknown *record.Entry) {
	for {
		j, at := openUntilCut(t, dir, disk, acknowledged, unknown)
		if j == nil {
			return unknown
		}
		died := false
		unknown, died = appendUntilCut(t, j, at, rng, acknowledged)
		require.NoError(t, j.lockFile.Close())
		if !died {
			return unknown
		}
	}
}

func openUntilCut(
	t *testing.T, dir string, disk *powerDisk, acknowledged *[]*record.Entry, unknown *record.Entry,
) (*Journal, journal.Position) {
	for {
		j, err := Open(dir, Options{disk: disk, segmentBytes: 1 << 10})
		if err == nil {
			var at journal.Position
			var found wholeState
			if at, err = j.Lead(t.Context(), &found); err == nil {
				if found.last > uint64(len(*acknowledged)) {
					*acknowledged = append(*acknowledged, unknown)
				}
				return j, at
			}
			require.NoError(t, j.Close())
		}
		if errors.Is(err, errPower) {
			return nil, journal.Position{}
		}
		require.ErrorIs(t, err, errFault)
	}
}

func appendUntilCut(
	t *testing.T, j *Journal, at journal.Position, rng *rand.Rand, acknowledged *[]*record.Entry,
) (unknown *record.Entry, died bool) {
	for {
		e := entryAt(at, rng.IntN(400))
		e.Puts[0].Key = fmt.Sprintf("task/%d", rng.IntN(30))
		err := j.Append(t.Context(), []*record.Entry{e})
		if errors.Is(err, errFault) && rng.IntN(2) == 0 {
			return e, true
		}
		for errors.Is(err, journal.ErrUnknown) && !errors.Is(err, errPower) {
			err = j.Resolve(t.Context())
		}
		if err != nil {
			require.ErrorIs(t, err, errPower)
			return e, false
		}
		*acknowledged = append(*acknowledged, e)
		at.Index++
		if rng.IntN(8) == 0 {
			err := j.Compact(t.Context(), stateSource{at.Index - 1, stateOf(*acknowledged)})
			require.True(t, err == nil || errors.Is(err, errPower) || errors.Is(err, errFault), "%v", err)
		}
	}
}
