package executor

import (
	"cmp"
	"fmt"
	"io"
	"log"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/cachedir"
	"github.com/perigee-sched/perigee/executor/pexroot"
)

// sharedPEXRoot is the PEX_ROOT of an executor's tasks. It stays open between them, so that no run waits for its
// creation, its measurement or the eviction of others.
type sharedPEXRoot struct {
	root *pexroot.Root // nil if there is none
	uid  uint32
	key  string
}

func (p *sharedPEXRoot) close() {
	if p.root == nil {
		return
	}
	if err := p.root.Close(); err != nil {
		log.Printf("PEX_ROOT: %v", err)
	}
	p.root = nil
}

// openPEXRoot sets PEX_ROOT to a directory that outlives the task, unless the job has its own. Without
// PEX_ROOT, PEX files unpack into HOME at every start. Tasks in images cannot see the cache.
func (t *task) openPEXRoot() {
	_, setGlobally := t.config.Environment["PEX_ROOT"]
	_, setByJob := t.definition.Spec.Env["PEX_ROOT"]
	if setGlobally || setByJob || t.cache == nil || t.definition.Image != nil {
		return
	}
	if t.onlySandboxHasRoom() {
		log.Print("unpacking PEX files into the sandbox: the cache's disk is almost full")
		t.pex.close()
		t.startEviction()
		return
	}
	key := t.pexKey()
	isOpen := t.pex.root != nil && t.pex.key == key && t.pex.uid == t.user.UID
	if !isOpen || !t.pex.root.IsUsable() {
		t.pex.close()
		root, err := t.acquirePEXRoot(key)
		if err != nil {
			log.Printf("unpacking PEX files into the sandbox: %v", err)
		}
		if root == nil {
			return
		}
		t.pex = sharedPEXRoot{root, t.user.UID, key}
	}
	t.config.Environment = maps.Clone(t.config.Environment)
	t.config.Environment["PEX_ROOT"] = t.pex.root.Dir()
}

// An unpacked PEX file is assumed to take pexExpansion times its size, plus pexOverhead bytes.
const (
	pexExpansion = 6
	pexOverhead  = 16 << 20
)

// onlySandboxHasRoom reports whether PEX files might not fit on the cache's disk, but would on the sandbox's.
func (t *task) onlySandboxHasRoom() bool {
	needed := int64(pexOverhead)
	for _, a := range t.definition.Spec.Artifacts {
		if info, err := t.root.Lstat(a.FileName()); err == nil && isNamedPEX(a) {
			needed += info.Size() * pexExpansion
		}
	}
	return !cachedir.HasRoom(t.cache.Dir(), needed) && cachedir.HasRoom(t.config.Agent.Sandbox, needed)
}

func isNamedPEX(a api.Artifact) bool { return strings.Contains(a.Name+a.URI, ".pex") }

func (t *task) acquirePEXRoot(key string) (*pexroot.Root, error) {
	if !t.user.IsCurrent() { // the user must be able to traverse the cache, but not to list it
		if err := os.Chmod(t.cache.Dir(), 0o711); err != nil {
			return nil, err
		}
	}
	store, err := pexroot.Open(t.cache.PEXDir(), t.config.CacheSize)
	if err != nil {
		return nil, err
	}
	return store.Acquire(t.user, key)
}

// pexKey returns the key of the task's PEX_ROOT. A task can change the code in it, so only tasks of one job with the
// same artifacts share one. That separates teams and stages. It also covers signatures, which are required by job
// name: all tasks that have used the PEX_ROOT of such a job belong to it, and had the artifacts that were verified.
func (t *task) pexKey() string {
	key := fmt.Sprintf("%q\n", t.definition.Job)
	for _, a := range t.definition.Spec.Artifacts {
		key += fmt.Sprintf("%q %q\n", cmp.Or(a.SHA256, a.URI), a.FileName())
	}
	return key
}

// hasSlowPEX reports whether a PEX file among the artifacts would start sooner if it were built differently. Only the
// script of --sh-boot enters an existing virtual environment without running pex's own code. It is not for the executor
// to add that: the file is verified, and a virtual environment resolves imports and conflicts in another way.
func (t *task) hasSlowPEX() bool {
	return t.definition.Image == nil && slices.ContainsFunc(t.definition.Spec.Artifacts, func(a api.Artifact) bool {
		if !isNamedPEX(a) {
			return false
		}
		file, err := t.root.OpenFile(a.FileName(), os.O_RDONLY|syscall.O_NONBLOCK, 0)
		if err != nil {
			return false
		}
		defer file.Close()
		start, _ := io.ReadAll(io.LimitReader(file, 1<<10))
		shebang, script, _ := strings.Cut(string(start), "\n")
		return strings.HasPrefix(shebang, "#!") && strings.HasPrefix(script, "PK") || // the zip archive follows
			strings.Contains(script, "\nVENV=\"\"\n")
	})
}
