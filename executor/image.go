package executor

import (
	"errors"
	"fmt"
	"log"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/artifact"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/executor/rootfs"
)

// A task with a container image runs in the same container as its executor. The executor is root there, unless the
// cluster runs everything as one user, and switches to the task's user as it does without an image.

// openCache returns the agent's cache, nil if there is none.
func (t *task) openCache() *artifact.Cache {
	if t.definition.Image == nil {
		return t.config.openCache()
	}
	if t.container.cacheDir == "" {
		return nil
	}
	cache, err := artifact.OpenCache(t.container.cacheDir, t.config.CacheSize)
	if err != nil {
		log.Printf("no artifact cache: %v", err)
		return nil
	}
	return cache
}

// hostPath returns the path of a cached file on the agent.
func (t *task) hostPath(path string) string {
	if t.definition.Image == nil {
		return path
	}
	return t.config.CacheDir + strings.TrimPrefix(path, t.container.cacheDir)
}

// imageUser returns the user of a task in an image: the job's, or else the image's. That may be root, with reduced
// privileges; see process.Confine.
func (t *task) imageUser() (rootfs.Account, error) {
	own, name := rootfs.CurrentAccount(), t.definition.Spec.User
	if name == "" && own.UID == 0 {
		name = t.definition.Image.User
	}
	if name == "" {
		name = fmt.Sprint(own.UID)
	}
	a, err := rootfs.LookupAccount(name)
	switch {
	case err != nil:
		return a, err
	case own.UID != 0 && a.UID != own.UID:
		return a, fmt.Errorf("cannot run as user %s: perigee-executor runs as %s, and only root can switch users",
			name, own.Name)
	}
	return a, nil
}

// mountPrivateDirs mounts the task's scratch and persistent volumes, and a private /tmp unless the image has files
// there.
func (t *task) mountPrivateDirs() (err error) {
	if os.Getuid() != 0 {
		return t.checkScratchVolumes()
	}
	if entries, _ := os.ReadDir("/tmp"); len(entries) == 0 && !hasVolume(&t.definition.Spec, "/tmp") {
		if err := t.mountScratch("/tmp", "tmp", os.ModeSticky|0o777); err != nil {
			return err
		}
	}
	for _, s := range t.sandboxMounts() {
		if s.persistent {
			err = t.undoAtEnd(rootfs.BindOver(s.path, filepath.Join(t.config.Agent.Sandbox, s.dir), s.submounts...))
		} else {
			err = t.mountScratch(s.path, s.dir, 0o755, s.submounts...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func hasVolume(spec *api.Spec, path string) bool {
	return slices.ContainsFunc(spec.Volumes, func(v api.Volume) bool { return v.Path == path })
}

// checkScratchVolumes lets an executor that cannot mount use the image's own directories, if they are writable.
func (t *task) checkScratchVolumes() error {
	for _, s := range t.sandboxMounts() {
		if s.persistent {
			continue // Mesos has mounted it
		}
		if os.MkdirAll(s.path, 0o755) != nil || unix.Access(s.path, unix.W_OK) != nil {
			return fmt.Errorf("the volume %s %w", s.path, errNeedsRoot)
		}
		log.Printf("the volume %s is a directory of the image: mounting it %v", s.path, errNeedsRoot)
	}
	return nil
}

// sandboxMount is a volume that is backed by a directory in the sandbox.
type sandboxMount struct {
	path, dir  string   // in the container, and in the sandbox
	submounts  []string // paths of host volumes below path, which Mesos has already mounted
	persistent bool     // otherwise, it is scratch space
}

// sandboxMounts returns the task's scratch and persistent volumes in mount order.
func (t *task) sandboxMounts() (all []sandboxMount) {
	volumes := api.InMountOrder(t.definition.Spec.Volumes)
	for i, v := range volumes {
		if v.Host != "" {
			continue // Mesos has mounted it
		}
		s := sandboxMount{path: v.Path, dir: fmt.Sprintf(".perigee-scratch-%d", i), persistent: v.IsPersistent()}
		if s.persistent {
			s.dir = api.VolumeDataDir(v.Name)
		}
		for _, inner := range volumes[i+1:] {
			if inner.Host != "" && strings.HasPrefix(inner.Path, v.Path+"/") {
				s.submounts = append(s.submounts, inner.Path)
			}
		}
		all = append(all, s)
	}
	return all
}

// mountScratch bind-mounts dir, a directory in the sandbox, over target. The mounts at submounts remain visible.
func (t *task) mountScratch(target, dir string, mode os.FileMode, submounts ...string) error {
	if err := t.root.Mkdir(dir, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
		return fmt.Errorf("make scratch space for %s: %w", target, err)
	}
	if err := errors.Join(t.root.Lchown(dir, int(t.user.UID), int(t.user.GID)), t.root.Chmod(dir, mode)); err != nil {
		return fmt.Errorf("give scratch space for %s to user %s: %w", target, t.user.Name, err)
	}
	t.scratchPaths = append(t.scratchPaths, target)
	return t.undoAtEnd(rootfs.BindOver(target, filepath.Join(t.config.Agent.Sandbox, dir), submounts...))
}

// undoAtEnd takes the result of a change to the container. If it has succeeded, restoreContainer reverts it.
func (t *task) undoAtEnd(undo func() error, err error) error {
	if err == nil {
		t.undos = append(t.undos, undo)
	}
	return err
}

// restoreContainer reverts the task's changes to the container.
func (t *task) restoreContainer() (err error) {
	for _, undo := range slices.Backward(t.undos) { // mounts may be nested
		err = errors.Join(err, undo())
	}
	t.undos = nil
	return err
}

// imageEnvironment returns the default environment of processes in an image. certificates is the path of the CA bundle
// that was added to the image, or "" if the image has its own.
func (t *task) imageEnvironment(image *api.ImageConfig, home, certificates string) map[string]string {
	env := map[string]string{"PATH": defaultPath, "HOME": home}
	if certificates != "" {
		env["SSL_CERT_FILE"] = certificates
	}
	// Otherwise it stays unset: some servers would listen on that name instead of loopback, where they are checked.
	if t.config.InDocker || t.container.address != "" {
		env["HOSTNAME"], _ = os.Hostname()
	}
	maps.Copy(env, t.config.Environment)
	if t.pexRoot != nil {
		delete(env, "PEX_ROOT") // a directory of the agent
	}
	maps.Copy(env, image.Env)
	return env
}

// workDir returns the working directory of the task's processes.
func (t *task) workDir() string {
	if t.definition.Image != nil && t.definition.Image.Directory != "" {
		return t.definition.Image.Directory
	}
	if spec := &t.definition.Spec; spec.NetworkMode() == api.NetworkBridge && !usesSandbox(spec) {
		return "/" // as in Docker; an entrypoint that switches to another user could not access the sandbox
	}
	return t.config.Agent.Sandbox
}

// usesSandbox reports whether a job has commands or files of its own, whose paths may be relative to the sandbox.
func usesSandbox(spec *api.Spec) bool {
	for name := range spec.Files {
		if !filepath.IsAbs(name) {
			return true
		}
	}
	for _, secret := range spec.Secrets {
		if secret.File {
			return true
		}
	}
	return spec.Command != "" ||
		len(spec.Artifacts)+len(spec.Outputs)+len(spec.Setup)+len(spec.Sidecars)+len(spec.After) > 0
}

// makeWorkDir creates the image's working directory, which not every image has.
func makeWorkDir(dir string, owner process.User) error {
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	dir, err := rootfs.Resolve(dir)
	if err == nil {
		err = os.MkdirAll(dir, 0o755)
	}
	if err != nil {
		return fmt.Errorf("make the image's working directory: %w", err)
	}
	return os.Lchown(dir, int(owner.UID), int(owner.GID))
}

// checkShell returns an error if the job needs a shell and the image has none.
func (t *task) checkShell() error {
	spec := &t.definition.Spec
	switch {
	case unix.Access("/bin/sh", unix.X_OK) == nil, t.oneOffVolume(api.OneOffExec) != nil:
		return nil
	case spec.Command != "":
		return errors.New("the image has no /bin/sh, which command needs: set args instead, which need no shell")
	case spec.Health != nil && spec.Health.Command != nil:
		return errors.New("the image has no /bin/sh, which health.command needs: check http or tcp instead")
	case len(spec.Setup)+len(spec.Sidecars)+len(spec.After) > len(spec.Guests()):
		return errors.New("the image has no /bin/sh, which setup, sidecars and after need")
	}
	return nil
}

// mainCommand returns the main process: the job's command, or the image's own.
func (t *task) mainCommand() (c process.Command, err error) {
	spec := &t.definition.Spec
	c = t.command(spec.Command)
	c.StopSignal, err = stopSignal(spec.Stop.Signal, t.definition.Image)
	if err != nil || spec.Command != "" {
		return c, err
	}
	if t.definition.Image == nil {
		return c, errors.New("the job has no command")
	}
	return c, setProgram(&c, t.definition.Image, "", spec.Args)
}

// setProgram makes c run line in the image's shell or, if line is empty, the image's own command with args.
func setProgram(c *process.Command, image *api.ImageConfig, line string, args []string) (err error) {
	if line != "" {
		c.Args = process.Shell(line)
		if unix.Access(c.Args[0], unix.X_OK) != nil {
			return errors.New("its image has no /bin/sh, which command needs: set args instead, which need no shell")
		}
		return nil
	}
	c.Args = image.Argv(rootfs.Expand(args, c.Env))
	if len(c.Args) == 0 {
		return errors.New("neither the job nor its image has a command")
	}
	c.Path, err = rootfs.LookPath(c.Args[0], c.Dir, c.Env)
	return err
}
