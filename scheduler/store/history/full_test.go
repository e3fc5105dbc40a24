package history

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// smallDisk mounts a file system of the given size.
func smallDisk(t *testing.T, size string) string {
	t.Helper()
	mount := t.TempDir()
	testenv.RequireMounts(t)
	require.NoError(t, unix.Mount("tmpfs", mount, "tmpfs", 0, "size="+size))
	t.Cleanup(func() { require.NoError(t, unix.Unmount(mount, unix.MNT_DETACH)) })
	return mount
}

// fill writes to path until the disk is full.
func fill(path string) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	for block := make([]byte, 64<<10); len(block) > 0; {
		if _, err := f.Write(block); err != nil {
			if block = block[:len(block)/2]; len(block) == 0 {
				return err
			}
		}
	}
	return nil
}

// The disk fills up while tasks end. Unwritten entries stay queued, the state gives the reason, and queries still work.
// Once there is space, everything is stored exactly once.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	disk := smallDisk(t, "24m")
	p := &env{TB: t, url: "sqlite://" + filepath.Join(disk, "history.db")}
	s := p.start()
	s.Record(loadedEntry(1))
	index := uint64(1)
	report := func(entries int) {
		for range entries {
			index++
			s.Record(pair(index))
		}
	}
	for range 2 { // it fills up more than once
		report(100)
		s.waitThrough(index)
		kept := index
		filler := filepath.Join(disk, "filler")
		require.ErrorIs(t, fill(filler), unix.ENOSPC)
		for s.Stats().Up { // some writes still fit into the file's free pages
			report(200)
			p.eventually("it is written, or not", func() bool { return s.Stats().Waiting == 0 || !s.Stats().Up })
		}
		report(100)
		require.Contains(t, s.State(t.Context()).Problem, "full")
		st := s.Stats()
		require.Positive(t, st.Waiting)
		require.Positive(t, st.Lag)
		page, _, err := s.Tasks(t.Context(), api.HistoryFilter{Limit: 1})
		require.NoError(t, err, "what is there can be read")
		require.Len(t, page, 1)
		through, _ := s.Through()
		require.GreaterOrEqual(t, through, kept)
		require.Less(t, through, index)

		require.NoError(t, os.Remove(filler))
		s.waitThrough(index)
		p.eventually("it says that all is well", func() bool {
			return s.Stats().Up && s.State(t.Context()).Problem == ""
		})
	}
	s.requireEachOnce(2, index)
	require.Zero(t, s.Stats().LostEvents)
	require.NoError(t, s.stop())
	s = p.start() // the file is intact
	require.Equal(t, "ok", s.queryText(`PRAGMA integrity_check`))
	s.requireEachOnce(2, index)
}

// A history cannot be created on a full disk. It is created once there is space, and what the queue
// dropped is refilled.
func TestFullDiskAtTheStart(t *testing.T) {
	t.Parallel()
	disk := smallDisk(t, "16m")
	filler := filepath.Join(disk, "filler")
	require.ErrorIs(t, fill(filler), unix.ENOSPC)
	p := &env{TB: t, url: "sqlite://" + filepath.Join(disk, "history.db")}
	s := p.start(smallQueue)
	s.Record(loadedEntry(1))
	held := loadedEntry(1)
	for i := uint64(2); i <= 50; i++ {
		d := pair(i)
		held.Index, held.Finished, held.Events = i, append(held.Finished, d.Finished...),
			append(held.Events, d.Events...)
		s.Record(d)
	}
	s.held.Store(&held)
	problem := s.State(t.Context()).Problem
	require.True(t, strings.Contains(problem, "full") || strings.Contains(problem, "no space left") ||
		strings.Contains(problem, "disk I/O"), problem)
	_, _, err := s.Tasks(t.Context(), api.HistoryFilter{Limit: 1})
	require.True(t, errors.Is(err, ErrUnavailable), err)
	require.NoError(t, os.Remove(filler))
	s.waitThrough(50)
	s.requireEachOnce(2, 50)
}

// A history with a size limit never fills a disk that is large enough for that limit. It deletes the oldest rows.
func TestSizeLimitPreventsFullDisk(t *testing.T) {
	t.Parallel()
	disk := smallDisk(t, "24m")
	p := &env{TB: t, url: "sqlite://" + filepath.Join(disk, "history.db")}
	s, err := p.open(func(o *Options) { o.Size = 1 << 20 })
	require.NoError(t, err)
	t.Cleanup(s.Close)
	s.Record(loadedEntry(1))
	n := 0
	for i := range uint64(8) {
		d := engine.Durable{Incarnation: "b1x7", Index: i + 2}
		for range 1000 {
			d.Finished = append(d.Finished,
				task("web/prod/shop", n, failed, withMessage(strings.Repeat("of its own weight ", 20))))
			n++
		}
		s.Record(d)
		s.writeAll()
	}
	page, _, err := s.Tasks(t.Context(), api.HistoryFilter{Limit: 1})
	require.NoError(t, err)
	require.Equal(t, task("web/prod/shop", n-1, failed).Id, page[0].Id)
	require.Less(t, s.countRows("tasks"), n/2)
}
