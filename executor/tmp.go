package executor

import (
	"errors"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/rootfs"
)

// tmpDir does not depend on the image: where that has no /tmp, Mesos creates one for root only.
var tmpDir = rootfs.Dir{Mode: os.ModeSticky | 0o777}

// provideTmp gives the calling thread's image a writable /tmp, unless it has files there. Where possible, that is a
// plain directory, since rename and link cannot leave a mount. sandbox is as for mountVolumes.
func (t *task) provideTmp(sandbox string) error {
	if hasEntries("/tmp") || hasVolume(&t.definition.Spec, "/tmp") {
		return nil
	}
	dir, err := rootfs.MakeImageDir("/tmp")
	if err != nil {
		return err
	}
	hasArtifactFiles := hasEntries(sandbox + "/tmp")
	if dir != "" && !hasArtifactFiles && !needsTmpInSandbox(&t.definition.Spec) {
		return errors.Join(os.Chown(dir, tmpDir.UID, tmpDir.GID), os.Chmod(dir, tmpDir.Mode))
	}
	t.scratchPaths = append(t.scratchPaths, "/tmp")
	return errors.Join(tmpDir.Apply(t.root, "tmp"), rootfs.BindOver("/tmp", sandbox+"/tmp"))
}

// needsTmpInSandbox reports whether a job depends on /tmp being the sandbox's tmp.
func needsTmpInSandbox(spec *api.Spec) bool {
	paths := append(slices.Collect(maps.Keys(spec.Files)), spec.Workdir)
	for _, output := range api.ExpandOutputs(spec.Outputs) {
		if !output.Exclude {
			paths = append(paths, output.Glob)
		}
	}
	namesIt := slices.ContainsFunc(paths, func(path string) bool { return strings.HasPrefix(path+"/", "tmp/") })
	sharesIt := len(spec.Guests()) > 0
	reservesSpace := spec.Needs().Disk > 0
	isImageUnsuitable := spec.ReadOnlyRoot || spec.Isolation == api.IsolationShared
	return namesIt || sharesIt || reservesSpace || isImageUnsuitable
}

func hasEntries(dir string) bool {
	entries, _ := os.ReadDir(dir) // it need not exist
	return len(entries) > 0
}
