package executor

import (
	"cmp"
	"fmt"
	"log"
	"maps"
	"os"
	"path/filepath"

	"github.com/perigee-sched/perigee/executor/artifact"
	"github.com/perigee-sched/perigee/executor/pexroot"
)

// openPEXRoot sets PEX_ROOT to a directory that outlives the task, unless the job has its own. Without
// PEX_ROOT, PEX files unpack into HOME at every start. Tasks in images cannot see the cache.
func (t *task) openPEXRoot(cache *artifact.Cache) {
	_, setGlobally := t.config.Environment["PEX_ROOT"]
	_, setByJob := t.definition.Spec.Env["PEX_ROOT"]
	if setGlobally || setByJob || cache == nil || t.definition.Image != nil {
		return
	}
	root, err := t.acquirePEXRoot(cache.Dir())
	if err != nil {
		log.Printf("unpacking PEX files into the sandbox: %v", err)
	}
	if root == nil {
		return
	}
	t.pexRoot = root
	t.config.Environment = maps.Clone(t.config.Environment)
	t.config.Environment["PEX_ROOT"] = root.Dir()
}

func (t *task) acquirePEXRoot(cache string) (*pexroot.Root, error) {
	if !t.user.IsCurrent() { // the user must be able to traverse the cache, but not to list it
		if err := os.Chmod(cache, 0o711); err != nil {
			return nil, err
		}
	}
	store, err := pexroot.Open(filepath.Join(cache, "pex"), t.config.CacheSize)
	if err != nil {
		return nil, err
	}
	return store.Acquire(t.user, t.pexKey())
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
