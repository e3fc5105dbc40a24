package pexroot

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/executor/process"
)

// tasksUser returns a user for tasks, different from the current one if possible.
func tasksUser() process.User {
	if os.Getuid() == 0 {
		return process.User{Name: "nobody", UID: 65534, GID: 65534}
	}
	return process.CurrentUser()
}

// storeDir returns a directory for a store that all users can reach.
func storeDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "pexroot-test")
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	require.NoError(t, os.Chmod(dir, 0o755))
	return filepath.Join(dir, "pex")
}

func use(t *testing.T, s *Store, key string) *Root {
	t.Helper()
	r, err := s.Acquire(tasksUser(), key)
	require.NoError(t, err)
	require.NotNil(t, r)
	return r
}

// fill simulates an unpacked PEX file.
func fill(t *testing.T, r *Root, size int) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Join(r.Dir(), "code"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(r.Dir(), "code", "x.py"), make([]byte, size), 0o644))
}

func TestStore_BelongsToTheUserAlone(t *testing.T) {
	t.Parallel()
	dir := storeDir(t)
	s, err := Open(dir, 1<<30)
	require.NoError(t, err)
	r := use(t, s, "a")
	info, err := os.Lstat(r.Dir())
	require.NoError(t, err)
	require.Equal(t, int(tasksUser().UID), owner(info))
	require.Equal(t, os.FileMode(0o700), info.Mode().Perm())
	for _, above := range []string{dir, filepath.Dir(r.Dir())} {
		info, err := os.Lstat(above)
		require.NoError(t, err)
		require.Equal(t, os.Getuid(), owner(info), "no task can put anything into %s", above)
		require.Equal(t, os.FileMode(0o711), info.Mode().Perm())
	}
	fill(t, r, 10)
	require.NoError(t, r.Close())
	require.DirExists(t, r.Dir(), "it is there for the next task")
}

func TestStore_RejectsInsecureDirectories(t *testing.T) {
	t.Parallel()
	dir := storeDir(t)
	parent := filepath.Dir(dir)
	require.NoError(t, os.Chmod(parent, 0o777))
	_, err := Open(dir, 1<<30)
	require.ErrorContains(t, err, "is not safe in "+parent+", which others can change")
	require.NoError(t, os.Chmod(parent, 0o777|os.ModeSticky))
	elsewhere := t.TempDir()
	require.NoError(t, os.Symlink(elsewhere, dir))
	_, err = Open(dir, 1<<30)
	require.ErrorContains(t, err, "must be a directory of user", "a link")
	require.NoError(t, os.Remove(dir))
	require.NoError(t, os.Mkdir(filepath.Join(parent, "real"), 0o755))
	require.NoError(t, os.Symlink("real", filepath.Join(parent, "link")))
	linked, err := Open(filepath.Join(parent, "link", "pex"), 1<<30)
	require.NoError(t, err)
	require.Equal(t, filepath.Join(parent, "real", "pex"), linked.dir, "who can change the link changes nothing")

	s, err := Open(dir, 1<<30)
	require.NoError(t, err)
	r := use(t, s, "key")
	fill(t, r, 10)
	require.NoError(t, r.Close())
	for desc, spoil := range map[string]func() error{
		"writable for others": func() error { return os.Chmod(r.Dir(), 0o777) },
		"a link": func() error {
			if err := os.RemoveAll(r.Dir()); err != nil {
				return err
			}
			return os.Symlink(elsewhere, r.Dir())
		},
	} {
		require.NoError(t, spoil())
		_, err := s.Acquire(tasksUser(), "key")
		require.ErrorContains(t, err, "must be a directory of user", desc)
	}
	if os.Getuid() == 0 {
		require.NoError(t, os.Remove(r.Dir()))
		require.NoError(t, os.Mkdir(r.Dir(), 0o700))
		require.NoError(t, os.Chown(r.Dir(), 1234, 1234))
		_, err := s.Acquire(tasksUser(), "key")
		require.ErrorContains(t, err, "must be a directory of user 65534", "another user's")
	}
}

func TestStore_StaysWithinItsSize(t *testing.T) {
	t.Parallel()
	s, err := Open(storeDir(t), 1<<20)
	require.NoError(t, err)
	for i, key := range []string{"old", "newer", "used"} {
		r := use(t, s, key)
		fill(t, r, 400<<10)
		if key != "used" {
			require.NoError(t, r.Close())
			at := time.Now().Add(time.Duration(i-10) * time.Hour)
			require.NoError(t, os.Chtimes(r.Dir()+".lock", at, at))
		}
	}
	last := use(t, s, "last")
	fill(t, last, 500<<10)
	require.NoError(t, last.Close())
	for name, there := range map[string]bool{"old": false, "newer": false, "used": true, "last": true} {
		found, err := filepath.Glob(filepath.Join(s.dir, "*", s.dirName(name)))
		require.NoError(t, err)
		require.Equal(t, there, len(found) == 1, name)
	}
}

func TestStore_RemovesEmptyRoots(t *testing.T) {
	t.Parallel()
	s, err := Open(storeDir(t), 1<<20)
	require.NoError(t, err)
	one, two := use(t, s, "a"), use(t, s, "a")
	require.NoError(t, one.Close())
	require.DirExists(t, one.Dir(), "another task uses it")
	require.NoError(t, two.Close())
	files, err := os.ReadDir(filepath.Dir(one.Dir()))
	require.NoError(t, err)
	require.Empty(t, files)
}

func TestStore_NamesDependOnItsSecret(t *testing.T) {
	t.Parallel()
	nameIn := func(dir string) string {
		s, err := Open(dir, 1<<20)
		require.NoError(t, err)
		return filepath.Base(use(t, s, "key").Dir())
	}
	dir := storeDir(t)
	require.Equal(t, nameIn(dir), nameIn(dir))
	require.NotEqual(t, nameIn(dir), nameIn(storeDir(t)))

	require.NoError(t, os.Truncate(filepath.Join(dir, "secret"), 0))
	_, err := Open(dir, 1<<20)
	require.ErrorContains(t, err, "secret is damaged: remove it")
}

func TestStore_MeasuresARootOnceAnHour(t *testing.T) {
	t.Parallel()
	s, err := Open(storeDir(t), 1<<20)
	require.NoError(t, err)
	var dir string
	for _, size := range []int{10, 2 << 20} {
		r := use(t, s, "a")
		fill(t, r, size)
		require.NoError(t, r.Close())
		dir = r.Dir()
	}
	require.DirExists(t, dir, "its growth has not been noticed")
	require.NoError(t, os.Chtimes(dir+".size", time.Time{}, time.Now().Add(-sizeTTL)))
	require.NoError(t, use(t, s, "a").Close())
	require.NoDirExists(t, dir)
}

func TestStore_EvictsRootsOfKilledExecutors(t *testing.T) {
	t.Parallel()
	s, err := Open(storeDir(t), 1<<20)
	require.NoError(t, err)
	orphan := use(t, s, "orphan")
	fill(t, orphan, 800<<10)
	orphan.unlock()
	require.NoError(t, os.Chtimes(orphan.lock.Name(), time.Time{}, time.Now().Add(-time.Hour)))
	r := use(t, s, "next")
	fill(t, r, 800<<10)
	require.NoError(t, r.Close())
	require.NoDirExists(t, orphan.Dir())
	require.DirExists(t, r.Dir())
}
