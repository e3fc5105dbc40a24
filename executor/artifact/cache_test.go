package artifact

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/executor/cachedir"
)

func digestOf(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

const ann, bob = "1001-web", "1002-web" // readers

func newCache(t testing.TB, size int64) *Cache {
	c, err := OpenCache(filepath.Join(t.TempDir(), "cache"), size)
	require.NoError(t, err)
	return c
}

// place places body in a file, checks it, and reports whether it was fetched.
func place(t testing.TB, c *Cache, body []byte) (fetched bool) {
	to := fileOf(t, nil)
	require.NoError(t,
		c.Place(context.Background(), digestOf(body), ann, to, func(_ context.Context, f *os.File) error {
			fetched = true
			_, err := f.Write(body)
			return err
		}))
	got, err := os.ReadFile(to.Name())
	require.NoError(t, err)
	require.True(t, bytes.Equal(body, got))
	return fetched
}

func TestCache_EvictsTheLeastRecentlyUsed(t *testing.T) {
	t.Parallel()
	c := newCache(t, 250)
	bodies := [][]byte{bytes.Repeat([]byte("a"), 100), bytes.Repeat([]byte("b"), 100), bytes.Repeat([]byte("c"), 100)}
	for i, age := range []time.Duration{2 * time.Hour, time.Hour} {
		require.True(t, place(t, c, bodies[i]))
		old := time.Now().Add(-age)
		require.NoError(t, os.Chtimes(filepath.Join(c.dir, digestOf(bodies[i])), old, old))
	}
	require.False(t, place(t, c, bodies[0]), "cached, and now used last")
	require.True(t, place(t, c, bodies[2]), "too much: b goes")
	require.False(t, place(t, c, bodies[0]))
	require.False(t, place(t, c, bodies[2]))
	require.True(t, place(t, c, bodies[1]), "b was evicted")
	items, err := c.list()
	require.NoError(t, err)
	require.LessOrEqual(t, cachedir.TotalSize(items), int64(250))
}

// Knowing a file's digest gives a user no more access than without a cache.
func TestCache_UsersFetchForThemselves(t *testing.T) {
	t.Parallel()
	c, body := newCache(t, 1000), []byte("for ann only")
	require.True(t, place(t, c, body))
	rejected := errors.New("user bob may not read it")
	for range 2 {
		to := fileOf(t, nil)
		require.ErrorIs(t, c.Place(context.Background(), digestOf(body), bob, to,
			func(context.Context, *os.File) error { return rejected }), rejected)
		got, err := os.ReadFile(to.Name())
		require.NoError(t, err)
		require.Empty(t, got)
	}
	require.False(t, place(t, c, body), "ann still has it")

	fetched := 0
	for range 2 {
		require.NoError(t, c.Place(context.Background(), digestOf(body), bob, fileOf(t, nil),
			func(_ context.Context, f *os.File) error {
				fetched++
				_, err := f.Write(body)
				return err
			}))
	}
	require.Equal(t, 1, fetched, "bob may read it now")
	removed, err := removeUnused(filepath.Join(c.dir, digestOf(body)))
	require.NoError(t, err)
	require.True(t, removed)
	left, err := os.ReadDir(c.dir)
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestCache_DoesNotEvictFilesInUse(t *testing.T) {
	t.Parallel()
	c := newCache(t, 10)
	body := bytes.Repeat([]byte("a"), 100)
	lock, err := c.lock(context.Background(), digestOf(body)+lockSuffix, syscall.LOCK_SH)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(c.dir, digestOf(body)), body, 0o600))
	require.NoError(t, c.Evict())
	require.FileExists(t, filepath.Join(c.dir, digestOf(body)))
	require.NoError(t, lock.Close())
	require.NoError(t, c.Evict())
	left, err := os.ReadDir(c.dir)
	require.NoError(t, err)
	require.Empty(t, left, "the lock goes as well")
}

func TestCache_ConcurrentUseWithEviction(t *testing.T) {
	t.Parallel()
	c := newCache(t, 100) // too small to keep much
	var wait sync.WaitGroup
	var mismatches atomic.Int64
	for i := range 40 {
		body := bytes.Repeat([]byte{byte('a' + i%4)}, 90)
		to := fileOf(t, nil)
		wait.Go(func() {
			err := c.Place(context.Background(), digestOf(body), ann, to, func(_ context.Context, f *os.File) error {
				_, err := f.Write(body)
				return err
			})
			got, readErr := os.ReadFile(to.Name())
			if err != nil || readErr != nil || !bytes.Equal(got, body) {
				mismatches.Add(1)
			}
		})
	}
	wait.Wait()
	require.Zero(t, mismatches.Load())
}

func TestCache_FailedFetchLeavesNothing(t *testing.T) {
	t.Parallel()
	c := newCache(t, 100)
	boom := errors.New("boom")
	err := c.Place(context.Background(), digestOf(nil), ann, fileOf(t, nil), func(_ context.Context, f *os.File) error {
		_, _ = f.Write([]byte("half"))
		return boom
	})
	require.ErrorIs(t, err, boom)
	items, err := c.list()
	require.NoError(t, err)
	require.Zero(t, cachedir.TotalSize(items))
}

func TestCache_WaitingEndsWithTheContext(t *testing.T) {
	t.Parallel()
	c := newCache(t, 100)
	lock, err := c.lock(context.Background(), digestOf(nil)+lockSuffix, syscall.LOCK_EX)
	require.NoError(t, err)
	defer lock.Close()
	ctx, cancel := context.WithCancelCause(context.Background())
	cause := errors.New("killed")
	cancel(cause)
	require.ErrorIs(t, c.Place(ctx, digestOf(nil), ann, fileOf(t, nil), nil), cause)
}

func TestCache_RejectsInsecureDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.Chmod(dir, 0o777))
	_, err := OpenCache(dir, 100)
	require.ErrorContains(t, err, "writable for nobody else")
	link := filepath.Join(t.TempDir(), "link")
	require.NoError(t, os.Symlink(t.TempDir(), link))
	_, err = OpenCache(link, 100)
	require.ErrorContains(t, err, "is a symbolic link: name its target")
}

// BenchmarkCache_Warm measures the placement of a cached artifact.
func BenchmarkCache_Warm(b *testing.B) {
	c := newCache(b, 1<<40)
	body := bytes.Repeat([]byte("perigee!"), 8<<20)
	place(b, c, body)
	b.SetBytes(int64(len(body)))
	dir, digest := b.TempDir(), digestOf(body)
	for b.Loop() {
		f, err := os.Create(filepath.Join(dir, "copy"))
		require.NoError(b, err)
		require.NoError(b, c.Place(context.Background(), digest, ann, f, nil))
		require.NoError(b, f.Close())
		require.NoError(b, os.Remove(f.Name()))
	}
}
