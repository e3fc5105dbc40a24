package executor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/artifact"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/executor/rootfs"
)

// Mounted artifacts are the lower layers of an overlay, and the sandbox is the upper one. The overlay exists only in
// mount namespaces of the executor and the task, so it ends with them, however they end. The agent sees the upper
// layer, which is what the task has written. An overlay misses changes to its layers, and operators rotate and delete
// logs from the agent. So logDirs bypass it.

// artifactOverlay is a mounted overlay with a task's artifacts.
type artifactOverlay struct {
	rootfs.SandboxOverlay
	thread *process.Thread // has the mount: the task's own thread, or for an image, containerSetup.cacheThread
	path   string          // of the mount
	upper  *os.Root        // the sandbox as the agent sees it
}

// mountArtifacts makes t.root an overlay with the artifacts. If that is impossible, it changes r's method to copying.
// Its errors are those of artifacts.
func (t *task) mountArtifacts(ctx context.Context, f *artifact.Fetcher, r *api.ArtifactReport) (err error) {
	sandbox := t.config.Agent.Sandbox
	o := &artifactOverlay{upper: t.root, SandboxOverlay: rootfs.SandboxOverlay{
		Sandbox: sandbox, Work: filepath.Join(filepath.Dir(sandbox), ".perigee-overlay-"+filepath.Base(sandbox)),
		Bypass: logDirs, Volatile: t.definition.Spec.Kind != api.KindService,
	}}
	t.overlayWork = o.Work
	mountErr := o.Prepare()
	for i := 0; mountErr == nil && i < len(t.trees); i++ {
		if t.trees[i] == nil {
			t.trees[i], err = f.PrivateTree(ctx, t.definition.Spec.Artifacts[i], fmt.Sprint(o.Work, "/artifact-", i))
		}
		if err != nil {
			return err
		}
	}
	if mountErr == nil {
		if err := t.checkLayers(); err != nil {
			r.Method, r.Reason = api.ArtifactsCopy, err.Error()
			return nil
		}
		mountErr = t.mountOverlay(o)
	}
	if mountErr != nil {
		r.Method, r.Reason = api.ArtifactsCopy, strings.ReplaceAll(mountErr.Error(), o.Work, "beside the sandbox")
		r.AgentLimited = !errors.Is(mountErr, rootfs.ErrNoClone) && !errors.Is(mountErr, rootfs.ErrTooManyLayers)
		return nil
	}
	return t.copyHiddenDirs(ctx)
}

// checkLayers returns an error unless an overlay will show the same files as copies would.
func (t *task) checkLayers() error {
	err := t.checkTrees(func(tree *artifact.Tree) error {
		if !tree.IsNew() { // the cache has checked it
			return nil
		}
		return tree.Check()
	})
	if err != nil {
		return err
	}
	if name := t.trees.Conflict(t.config.Agent.Sandbox); name != "" {
		return errors.New("an artifact replaces " + name)
	}
	return nil
}

// copyHiddenDirs copies the artifacts' directories whose files or modes the sandbox's own would hide.
func (t *task) copyHiddenDirs(ctx context.Context) error {
	for _, dir := range []string{"logs", "tmp"} {
		if err := t.trees.CopyDir(ctx, artifact.Sandbox{Root: t.root, Owner: t.user}, dir); err != nil {
			return fmt.Errorf("copy the artifacts' directory %s: %w", dir, err)
		}
	}
	return nil
}

// rootOnAgent returns the sandbox as the agent sees it.
func (t *task) rootOnAgent() *os.Root {
	if t.overlay != nil {
		return t.overlay.upper
	}
	return t.root
}

func (t *task) mountOverlay(o *artifactOverlay) (err error) {
	var lower []string
	for _, dir := range t.trees.Dirs() {
		if inCache, ok := strings.CutPrefix(dir, t.container.cacheDir); ok && t.isConfined() {
			dir = t.container.cacheInThread + inCache
		}
		lower = append(lower, dir)
	}
	if t.isConfined() {
		o.thread, o.path, err = t.container.cacheThread, o.Merged(), t.container.cacheThreadErr
	} else {
		o.path = o.Sandbox
		o.thread, err = process.NewThread(rootfs.UnshareMounts)
	}
	if err != nil {
		return err
	}
	var merged *os.Root
	err = o.thread.Do(func() (err error) {
		if err = o.Mount(lower); err == nil && !t.isConfined() {
			err = o.Cover()
		}
		if err == nil && (t.isConfined() || len(t.guests) > 0) { // so that they do not find out too late
			var clone *os.File
			if clone, err = rootfs.CloneMount(o.path); err == nil {
				clone.Close()
			}
		}
		if err == nil {
			merged, err = os.OpenRoot(o.path)
		}
		return err
	})
	switch {
	case err == nil && t.isConfined():
		t.overlay, t.root = o, merged
	case err == nil:
		t.overlay, t.root, t.thread = o, merged, o.thread
	case t.isConfined():
		_ = o.thread.Do(o.Unmount) // it may not be mounted
	default:
		o.thread.Close()
	}
	return err
}

// withSandbox calls mount with the path of the task's sandbox in the calling thread's image, to bind it to
// t.sandbox(). source is where the container's sandbox is found there.
func (t *task) withSandbox(source string, mount func(sandbox string) error) error {
	if t.overlay == nil && t.hasFolder {
		return mount(filepath.Join(source, t.id))
	} else if t.overlay == nil {
		return mount(source)
	}
	var clone *os.File
	err := t.overlay.thread.Do(func() (err error) {
		clone, err = rootfs.CloneMount(t.overlay.path)
		return err
	})
	if err != nil {
		return err
	}
	defer clone.Close()
	path, detach, err := rootfs.AttachMount(clone)
	if err != nil {
		return err
	}
	if err := mount(path); err != nil {
		return errors.Join(err, detach())
	}
	for _, dir := range t.overlay.Bypass {
		err = errors.Join(err, rootfs.BindOver(filepath.Join(t.sandbox(), dir), filepath.Join(path, dir)))
	}
	return errors.Join(err, detach())
}

// unmountArtifacts makes t.root the upper layer again. The overlay itself ends with the task's thread, which then
// bears the cost of that.
func (t *task) unmountArtifacts() (err error) {
	o := t.overlay
	t.execs.CloseFiles()
	t.root.Close()
	t.root = o.upper
	if t.isConfined() {
		err = o.thread.Do(o.Unmount)
	}
	return errors.Join(err, t.trees.Tidy(o.upper))
}
