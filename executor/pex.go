package executor

import (
	"crypto/sha256"
	"encoding/hex"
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

// pexKey returns the key of the task's PEX_ROOT. Tasks with the same artifacts share one, so that the
// files of an old version can be removed once nothing runs it.
func (t *task) pexKey() string {
	hash := sha256.New()
	for _, a := range t.definition.Spec.Artifacts {
		fmt.Fprintf(hash, "%q %q\n", a.SHA256, a.Name)
		if a.SHA256 == "" {
			fmt.Fprintf(hash, "%q\n", a.URI)
		}
	}
	if len(t.definition.Spec.Artifacts) == 0 {
		fmt.Fprintf(hash, "%q\n", t.definition.Job)
	}
	return hex.EncodeToString(hash.Sum(nil))[:32]
}
