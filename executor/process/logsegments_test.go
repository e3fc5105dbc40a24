package process

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// readSegments returns the content of a log's files by their second names. Each must have a file with times.
func readSegments(t *testing.T, dir string) map[string]string {
	entries, err := os.ReadDir(filepath.Join(dir, ".parts"))
	require.NoError(t, err)
	found := map[string]string{}
	var times []string
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), timesSuffix); ok {
			times = append(times, name)
		} else {
			found[e.Name()] = read(t, dir, ".parts", e.Name())
		}
	}
	require.ElementsMatch(t, slices.Collect(maps.Keys(found)), times)
	return found
}

func TestLogSegments_NamesSurviveRotation(t *testing.T) {
	t.Parallel()
	f, dir := newLogFile(t, 10, 3)
	f.write([]byte("one\ntwo\n"))
	require.Equal(t, map[string]string{"stdout.0": "one\ntwo\n"}, readSegments(t, dir))
	f.write([]byte("three\nfour\nfive\n"))
	require.Equal(t, map[string]string{"stdout.0": "one\ntwo\n", "stdout.8": "three\n", "stdout.14": "four\nfive\n"},
		readSegments(t, dir))
	f.write([]byte("six\n"))
	require.NoError(t, f.close())
	require.Equal(t, map[string]string{"stdout.8": "three\n", "stdout.14": "four\nfive\n", "stdout.24": "six\n"},
		readSegments(t, dir), "no more than are kept")
	one, err := os.Stat(filepath.Join(dir, "stdout"))
	require.NoError(t, err)
	other, err := os.Stat(filepath.Join(dir, ".parts", "stdout.24"))
	require.NoError(t, err)
	require.True(t, os.SameFile(one, other), "they take no room")
}

// Readers resume at a position, and report the bytes before the next segment as missing.
func TestLogSegments_PositionsSurviveCopytruncate(t *testing.T) {
	t.Parallel()
	f, dir := newLogFile(t, 10, 2)
	truncate := func() { require.NoError(t, os.Truncate(filepath.Join(dir, "stdout"), 0)) }
	f.write([]byte("one\ntwo\nsix\n"))
	truncate()
	f.write([]byte("four\nfive\n"))
	require.Equal(t, map[string]string{"stdout.0": "one\ntwo\n", "stdout.12": "four\nfive\n"}, readSegments(t, dir))
	require.Equal(t, "four\nfive\n", read(t, dir, "stdout"))

	truncate()
	f.append([]byte("ten\n")) // a write that had already checked the file
	require.NoError(t, f.close())
	require.Equal(t, map[string]string{"stdout.0": "one\ntwo\n", "stdout.22": "ten\n"}, readSegments(t, dir))
}

// If one link cannot be created, all are removed, because readers would take a gap for lost data.
func TestLogSegments_LinkFailureRemovesAll(t *testing.T) {
	t.Parallel()
	f, dir := newLogFile(t, 4, 9)
	f.write([]byte("one\n"))
	require.NoError(t, os.MkdirAll(filepath.Join(dir, ".parts", "stdout.4", "full"), 0o755))
	f.write([]byte("two\nsix\n"))
	require.NoError(t, f.close())
	require.NoError(t, os.RemoveAll(filepath.Join(dir, ".parts", "stdout.4")))
	require.Empty(t, readSegments(t, dir))
	require.Equal(t, "six\n", read(t, dir, "stdout"))
}

// Data left in the pipes after the timeout is not lost, including that of stderr, which is closed after
// stdout.
func TestLogs_CloseDrainsPipes(t *testing.T) {
	t.Parallel()
	o, dir := logOptions(t, 1<<20, 2)
	logs, err := OpenLogs(o)
	require.NoError(t, err)
	held := make([]*os.File, 2) // like processes that cannot be killed
	for i, f := range []*os.File{logs.Stdout(), logs.Stderr()} {
		fd, err := syscall.Dup(int(f.Fd()))
		require.NoError(t, err)
		held[i] = os.NewFile(uintptr(fd), f.Name())
		defer held[i].Close()
	}
	for _, s := range []*logStream{logs.out, logs.err} { // stop copying
		require.NoError(t, s.read.SetReadDeadline(time.Unix(1, 0)))
		<-s.done
		s.done = make(chan struct{})
	}
	for _, f := range held {
		_, err := f.WriteString("last words\n")
		require.NoError(t, err)
	}
	for _, s := range []*logStream{logs.out, logs.err} {
		go s.copy()
	}
	require.NoError(t, logs.Close(0))
	for _, name := range []string{"stdout", "stderr"} {
		require.Contains(t, read(t, dir, name), "last words\n")
		require.Contains(t, read(t, dir, name), "could not be ended")
	}
}
