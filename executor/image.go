package executor

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/artifact"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/executor/rootfs"
)

// A task with a container image runs in the same container as its executor. The executor is root there, unless the
// cluster runs everything as one user, and switches to the task's user as it does without an image.

// openCache returns the agent's cache. Without one, artifacts are fetched for each task.
func (t *task) openCache() (*artifact.Cache, error) {
	if t.definition.Image == nil {
		return t.config.openCache()
	}
	if t.container.cacheDir == "" {
		return nil, cmp.Or(t.container.cacheErr, errors.New("it is not mounted in the container"))
	}
	return artifact.OpenCache(t.container.cacheDir+"/.", t.config.CacheSize) // the path is a link
}

// hostPath returns the path of a cached file on the agent.
func (t *task) hostPath(path string) string {
	if t.definition.Image == nil {
		return path
	}
	return t.config.CacheDir + strings.TrimPrefix(path, t.container.cacheDir)
}

// imageUser returns the user of a task in an image: the job's, or else the image's. That may be root, with reduced
// privileges; see process.DefaultCapabilities.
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
	if name := t.definition.Spec.Hostname; name != "" {
		env["HOSTNAME"] = name
	}
	maps.Copy(env, t.config.Environment)
	if t.pex.root != nil {
		delete(env, "PEX_ROOT") // a directory of the agent
	}
	maps.Copy(env, image.Env)
	return env
}

// lookupOwner finds the owner of a file in the calling thread's image. Without a name, it is user.
func lookupOwner(name string, user process.User) (process.User, error) {
	if name == "" {
		return user, nil
	}
	a, err := rootfs.LookupAccount(name)
	if err == nil && os.Getuid() != 0 && !a.IsCurrent() {
		err = fmt.Errorf("owner %w", errNeedsRoot)
	}
	return a.User, err
}

// imageAdvice returns the remedy for a failure that a setting would prevent, as a suffix for the task's message.
func (t *task) imageAdvice(lastLine string) string {
	has := func(text string) bool { return strings.Contains(strings.ToLower(lastLine), text) }
	switch {
	case !t.isConfined():
	case has("permission denied") && t.secretsDir != "" && has(secretsLink):
		return "; if the program switches to another user, make that the secret's owner"
	case has("pid 1") && t.definition.Spec.Command != "":
		return "; write command as a list to make the program PID 1"
	case has("cross-device link") && len(t.scratchPaths) > 0:
		return "; rename and link cannot enter or leave these mounts: " + strings.Join(t.scratchPaths, ", ")
	case has("ping") && (has("not permitted") || has("are you root")):
		return "; this ping needs NET_RAW in capabilities"
	}
	return ""
}
