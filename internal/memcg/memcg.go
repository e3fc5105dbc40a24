// Package memcg hides the difference between the memory controllers of cgroups v1 and v2: it finds cgroups, limits and
// measures them, and reports OOM events. Executors limit their tasks with it, and devcluster its containers.
package memcg

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"strconv"
	"strings"
)

// version has the names of one version's files, and of the fields in its memory.stat.
type version struct {
	limit, peak, events string
	usage               string
	swap                string // turns swap off if it is 0
	statPrefix          string // of the fields that include descendants
}

var (
	v1 = &version{limit: "memory.limit_in_bytes", peak: "memory.max_usage_in_bytes", events: "memory.oom_control",
		swap: "memory.swappiness", statPrefix: "total_", usage: "memory.usage_in_bytes"}
	v2 = &version{limit: "memory.max", peak: "memory.peak", events: "memory.events", swap: "memory.swap.max",
		usage: "memory.current"}
)

// Group is an open cgroup. It stays usable if its mount is detached, and from threads in other mount namespaces.
type Group struct {
	dir   *os.Root
	files *version
}

// Open opens the cgroup in a directory. It fails with ErrUnavailable if that has no memory controller.
func Open(dir string) (*Group, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, fmt.Errorf("open cgroup: %w", err)
	}
	for _, files := range []*version{v1, v2} {
		if _, err := root.Stat(files.limit); err == nil {
			return &Group{root, files}, nil
		}
	}
	root.Close()
	return nil, ErrUnavailable
}

// Close releases the cgroup's descriptor. The cgroup remains.
func (g *Group) Close() error { return g.dir.Close() }

// Nests reports whether Child and AddThread work. With cgroups v2, a cgroup has either processes or children, all
// threads of a process share one, and the OOM events of a child also reach the listeners of its ancestors.
func (g *Group) Nests() bool { return g.files == v1 }

// Child opens a nested cgroup, which it creates if necessary. The child's usage counts toward g's limit.
func (g *Group) Child(name string) (*Group, error) {
	// Before Linux 5.11, hierarchical accounting can be off, and a child would escape the limit.
	if on, err := g.readUint("memory.use_hierarchy"); err == nil && on == 0 {
		if err := g.write("memory.use_hierarchy", "1"); err != nil {
			return nil, err
		}
	}
	if err := g.dir.Mkdir(name, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("create cgroup: %w", err)
	}
	dir, err := g.dir.OpenRoot(name)
	if err != nil {
		return nil, fmt.Errorf("open cgroup: %w", err)
	}
	return &Group{dir, g.files}, nil
}

// AddThread moves the calling thread into the cgroup, so that the processes it forks start there. The goroutine must be
// locked to its thread. The calling process's own memory is still charged to the cgroup of its main thread.
func (g *Group) AddThread() error { return g.write("tasks", "0") }

// AddProcess moves a process into the cgroup. The memory that it already has stays charged where it was.
func (g *Group) AddProcess(pid int) error { return g.write("cgroup.procs", strconv.Itoa(pid)) }

// Unlimited is the limit of a cgroup that has none of its own.
const Unlimited = math.MaxInt64 / 2 // v1 rounds MaxInt64 down to whole pages

// Limit returns the hard limit in bytes.
func (g *Group) Limit() (uint64, error) { return g.readUint(g.files.limit) }

// Peak returns the highest usage so far in bytes, including the page cache.
func (g *Group) Peak() (uint64, error) { return g.readUint(g.files.peak) }

// SetLimit sets the hard limit in bytes. If the kernel cannot reclaim enough, that fails with EBUSY (v1) or kills
// processes (v2).
func (g *Group) SetLimit(limit uint64) error {
	return g.write(g.files.limit, strconv.FormatUint(limit, 10))
}

// DisableSwap makes a cgroup at its limit run out of memory instead of swapping.
func (g *Group) DisableSwap() error {
	if err := g.write(g.files.swap, "0"); !errors.Is(err, fs.ErrNotExist) { // else the kernel does not control swap
		return err
	}
	return nil
}

// Stat returns the content of memory.stat.
func (g *Group) Stat() ([]byte, error) { return g.dir.ReadFile("memory.stat") }

// Unreclaimable returns the bytes of the cgroup and its descendants that the kernel cannot free without swap: anonymous
// memory, files in a tmpfs, and locked pages.
func (g *Group) Unreclaimable() (uint64, error) {
	return g.sumStats("active_anon", "inactive_anon", "unevictable")
}

// Shared returns the part of Unreclaimable that outlives processes: files in a tmpfs, and System V shared memory. It is
// 0 before Linux 4.12.
func (g *Group) Shared() (uint64, error) { return g.sumStats("shmem") }

func (g *Group) sumStats(names ...string) (sum uint64, err error) {
	stat, err := g.Stat()
	for _, name := range names {
		n, _ := field(stat, g.files.statPrefix+name)
		sum += n
	}
	return sum, err
}

// field returns the number in the line "name number".
func field(text []byte, name string) (n uint64, ok bool) {
	for line := range bytes.Lines(text) {
		if key, value, _ := bytes.Cut(line, []byte(" ")); string(key) == name {
			n, err := strconv.ParseUint(string(bytes.TrimSpace(value)), 10, 64)
			return n, err == nil
		}
	}
	return 0, false
}

func (g *Group) readUint(file string) (uint64, error) {
	text, err := g.dir.ReadFile(file)
	if err != nil {
		return 0, err
	}
	return parseUint(text)
}

func parseUint(text []byte) (uint64, error) {
	value := strings.TrimSpace(string(text))
	if value == "max" {
		return Unlimited, nil
	}
	n, err := strconv.ParseUint(value, 10, 64)
	return min(n, Unlimited), err
}

func (g *Group) write(file, value string) error {
	f, err := g.dir.OpenFile(file, os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(value)
	return errors.Join(err, f.Close())
}
