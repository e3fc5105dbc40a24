package process

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// fullDisk accepts a number of bytes and then fails until it is emptied.
type fullDisk struct {
	*os.File
	capacity int
}

func (d *fullDisk) Write(b []byte) (int, error) {
	n := min(len(b), d.capacity)
	d.capacity -= n
	if _, err := d.File.Write(b[:n]); err != nil {
		return 0, err
	}
	if n < len(b) {
		return n, &os.PathError{Op: "write", Path: d.Name(), Err: syscall.ENOSPC}
	}
	return n, nil
}

func newLogFile(t *testing.T, size int64, keep int) (*logFile, string) {
	o, dir := logOptions(t, size, keep)
	f, err := openLogFile(o, "stdout")
	require.NoError(t, err)
	return f, dir
}

func logOptions(t *testing.T, size int64, keep int) (LogOptions, string) {
	dir := t.TempDir()
	open := func(dir string) *os.Root {
		root, err := os.OpenRoot(dir)
		require.NoError(t, err)
		t.Cleanup(func() { root.Close() })
		return root
	}
	require.NoError(t, os.Mkdir(filepath.Join(dir, ".parts"), 0o755))
	return LogOptions{
		Sandbox: open(dir), Dir: ".", Segments: ".parts", Owner: CurrentUser(), Size: size, Keep: keep,
	}, dir
}

func read(t *testing.T, parts ...string) string {
	b, err := os.ReadFile(filepath.Join(parts...))
	require.NoError(t, err)
	return string(b)
}

func TestLogFile_FullDiskReportsDroppedBytes(t *testing.T) {
	t.Parallel()
	f, dir := newLogFile(t, 1000, 2)
	disk := &fullDisk{File: f.file.(*os.File), capacity: 10}
	f.file = disk
	f.write([]byte("0123456789abc"))
	f.write([]byte("lost"))
	disk.capacity = 1000
	f.write([]byte("back\n"))
	require.NoError(t, f.close())
	require.Equal(t, "0123456789\n[perigee-executor: 7 bytes are missing here: no space left on device]\nback\n",
		read(t, dir, "stdout"))
}

func TestLogFile_SomethingInTheWayOfARotation(t *testing.T) {
	t.Parallel()
	f, dir := newLogFile(t, 10, 2)
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "stdout.1", "full"), 0o755))
	f.write([]byte("first 10.\nsecond\n"))
	require.NoError(t, f.close())
	require.Equal(t, "first 10.\n", read(t, dir, "stdout.1"))
	require.Equal(t, "second\n", read(t, dir, "stdout"))
}

func TestLogFile_LongLinesAreCutToTheBound(t *testing.T) {
	t.Parallel()
	f, dir := newLogFile(t, 4, 3)
	f.write([]byte("aaaabbbbcc"))
	require.NoError(t, f.close())
	require.Equal(t, "aaaa|bbbb|cc",
		strings.Join([]string{read(t, dir, "stdout.2"), read(t, dir, "stdout.1"), read(t, dir, "stdout")}, "|"))
}

func TestLogFile_KeepOneStartsOver(t *testing.T) {
	t.Parallel()
	f, dir := newLogFile(t, 4, 1)
	f.write([]byte("aaaabb"))
	require.NoError(t, f.close())
	require.Equal(t, "bb", read(t, dir, "stdout"))
	require.NoFileExists(t, filepath.Join(dir, "stdout.1"))
}

func TestLogFile_LastLine(t *testing.T) {
	t.Parallel()
	f, _ := newLogFile(t, 1000, 1)
	f.write([]byte("Traceback:\n"))
	f.write([]byte(strings.Repeat("x", 5000) + "\nImportError: no\n\n"))
	require.Equal(t, "ImportError: no", f.tail.quote().Text)
	f.write([]byte(strings.Repeat("y", 300)))
	require.Equal(t, "…"+strings.Repeat("y", 200), f.tail.quote().Text)
}

func TestLogFile_RepairCopiesAtMostTheSizeLimit(t *testing.T) {
	t.Parallel()
	f, dir := newLogFile(t, 1000, 2)
	f.write([]byte("before\n"))
	require.NoError(t, os.Truncate(dir+"/stdout", 1<<20))
	require.NoError(t, os.Remove(dir+"/stdout"))
	require.NoError(t, os.RemoveAll(dir+"/.parts"))
	require.NoError(t, f.close())
	require.LessOrEqual(t, len(read(t, dir, "stdout")), 1000)
	require.Contains(t, read(t, dir, "stdout"), "before\n")
}

func TestLogDirs_FollowNoLinkThatAppearsMeanwhile(t *testing.T) {
	t.Parallel()
	o, dir := logOptions(t, 1000, 2)
	require.NoError(t, os.MkdirAll(dir+"/logs/hook", 0o755))
	require.NoError(t, os.MkdirAll(dir+"/other/hook", 0o755))
	require.NoError(t, os.Symlink("other", dir+"/link"))
	var swapper sync.WaitGroup
	t.Cleanup(swapper.Wait)
	swapper.Go(func() {
		for t.Context().Err() == nil {
			_ = unix.Renameat2(unix.AT_FDCWD, dir+"/logs", unix.AT_FDCWD, dir+"/link", unix.RENAME_EXCHANGE)
		}
	})
	for range 5000 {
		if opened, err := o.openDir("logs/hook"); err == nil {
			require.False(t, o.leadsTo("other/hook", opened))
			opened.Close()
		}
	}
}

func TestLogDirs_DoNotWaitForANamedPipe(t *testing.T) {
	t.Parallel()
	o, dir := logOptions(t, 1000, 2)
	require.NoError(t, unix.Mkfifo(dir+"/logs", 0o600))
	_, err := openSubdir(o.Sandbox, "logs")
	require.ErrorIs(t, err, syscall.ENOTDIR)
}
