package firehose_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/events/firehose"
)

func events(from, to int) (all []firehose.Event) {
	for i := from; i < to; i++ {
		id := fmt.Sprintf("i1-%d-0", i)
		all = append(all, firehose.Event{
			ID: id, JSON: fmt.Appendf(nil, `{"specversion":"1.0","id":%q,"type":"dev.perigee.task.running"}`, id),
		})
	}
	return all
}

func write(t *testing.T, f *firehose.File, from, to int) {
	t.Helper()
	rejected, err := f.Send(context.Background(), events(from, to))
	require.NoError(t, err)
	require.Empty(t, rejected)
}

func eventIDs(from, to int) (ids []string) {
	for _, e := range events(from, to) {
		ids = append(ids, e.ID)
	}
	return ids
}

func TestFile_RepairsTornLine(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "events.jsonl")
	f := &firehose.File{Path: path, Size: 1 << 20}
	for _, cut := range []int{1, 20, 60} { // bytes of the last line that are missing
		require.NoError(t, os.RemoveAll(path))
		write(t, f, 0, 10)
		f.Close()
		current, err := os.Stat(path)
		require.NoError(t, err)
		require.NoError(t, os.Truncate(path, current.Size()-int64(cut)))
		write(t, f, 9, 12)
		require.Equal(t, eventIDs(0, 12), readFiles(t, path))
	}
	f.Close()

	require.NoError(t, os.WriteFile(path, []byte("somebody's notes"), 0o600))
	write(t, f, 0, 1)
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, "somebody's notes\n"+string(events(0, 1)[0].JSON)+"\n", string(text))
	f.Close()
}

func TestFile_Rotates(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	f := &firehose.File{Path: filepath.Join(dir, "events.jsonl"), Size: 1000, Keep: 3}
	defer f.Close()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "events-of-others.jsonl"), nil, 0o600))
	for i := range 20 {
		write(t, f, 10*i, 10*i+10) // about 700 bytes
	}
	require.Equal(t, eventIDs(160, 190), readFiles(t, filepath.Join(dir, "events-*.jsonl")), "the last three")
	require.Equal(t, eventIDs(190, 200), readFiles(t, f.Path))
	require.FileExists(t, filepath.Join(dir, "events-of-others.jsonl"))

	// Another program may rotate it too.
	require.NoError(t, os.Rename(f.Path, filepath.Join(dir, "moved")))
	write(t, f, 200, 201)
	require.Equal(t, eventIDs(200, 201), readFiles(t, f.Path))
}

func TestFile_RotatesEveryDay(t *testing.T) {
	dir := t.TempDir()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { // begins at midnight, UTC
		f := &firehose.File{Path: filepath.Join(dir, "events.jsonl")}
		defer f.Close()
		for i := range 6 {
			write(t, f, i, i+1)
			time.Sleep(8 * time.Hour)
		}
		require.Equal(t, eventIDs(0, 3), readFiles(t, filepath.Join(dir, "events-*.jsonl")))
		require.Equal(t, eventIDs(3, 6), readFiles(t, f.Path))
	})
}

// A disk that fills up cuts off a write somewhere. The test runs itself with a limit on the size of files,
// which does the same.
func TestFile_SurvivesAFullDisk(t *testing.T) {
	t.Parallel()
	if path := os.Getenv("FIREHOSE_LIMITED"); path != "" {
		signal.Ignore(syscall.SIGXFSZ)
		limit := func(n uint64) {
			var now syscall.Rlimit
			require.NoError(t, syscall.Getrlimit(syscall.RLIMIT_FSIZE, &now))
			now.Cur = min(n, now.Max)
			require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &now))
		}
		f := &firehose.File{Path: path, Size: 1 << 30}
		write(t, f, 0, 10)
		limit(1000)
		_, err := f.Send(context.Background(), events(10, 20))
		require.ErrorIs(t, err, syscall.EFBIG)
		require.Equal(t, eventIDs(0, 10), readFiles(t, path))
		limit(1 << 40)
		write(t, f, 10, 20)
		return
	}
	path := filepath.Join(t.TempDir(), "events.jsonl")
	limited := exec.Command(os.Args[0], "-test.run=^TestFile_SurvivesAFullDisk$")
	limited.Env = append(os.Environ(), "FIREHOSE_LIMITED="+path)
	out, err := limited.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Equal(t, eventIDs(0, 20), readFiles(t, path))
}

func TestFile_KeepsTheNewestAfterTheClockGoesBack(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	f := &firehose.File{Path: filepath.Join(dir, "events.jsonl"), Size: 1000, Keep: 1}
	defer f.Close()
	write(t, f, 0, 10)
	require.NoError(t, os.Rename(f.Path, filepath.Join(dir, "events-29990101T000000.000Z.jsonl")))
	write(t, f, 10, 20)
	write(t, f, 20, 30)
	require.Equal(t, eventIDs(10, 20), readFiles(t, filepath.Join(dir, "events-*.jsonl")))
}
