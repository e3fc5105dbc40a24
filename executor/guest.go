package executor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/agent"
	"github.com/perigee-sched/perigee/executor/nested"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/executor/rootfs"
)

// A guest is a sidecar or hook with its own image. It runs in a container that the agent nests in the executor's, but
// is still a child process of the executor; see package nested.

const (
	// sandboxVolume is where the agent mounts the executor's sandbox in a guest's container. mountShared unmounts it
	// once the task's sandbox is mounted.
	sandboxVolume = "/mnt/perigee"
	// removeTimeout is how long the agent may take to remove a container. An unavailable agent removes it when the
	// executor exits.
	removeTimeout = 10 * time.Second
)

// guestError means that a guest cannot start at all: the agent did not create its container, or its image does not meet
// the job's requirements.
type guestError struct{ error }

// auxCommand returns the command of a sidecar or hook, with additional variables. For a guest, it creates a container,
// which cleanup removes.
func (t *task) auxCommand(
	ctx context.Context, name, image string, program invocation, logs *process.Logs, env ...string,
) (c process.Command, cleanup func(), err error) {
	c = t.command(logs)
	c.PID1 = image != "" && program.line == "" // as in Docker
	if image == "" {
		c.Env = append(c.Env, env...)
		err = program.apply(&c, nil)
		return c, func() {}, err
	}
	ns, leave, err := t.launchGuest(ctx, image)
	if err != nil {
		return c, nil, &guestError{fmt.Errorf("no container with its image: %w", err)}
	}
	c.Container, c.InImage = ns.Thread, true
	var removeSecrets func()
	err = ns.Do(func() (err error) {
		removeSecrets, err = t.setUpGuest(&c, t.guests[name])
		return err
	})
	if err == nil {
		c.Env = append(c.Env, env...)
		t.chooseDir(&c, t.guests[name], program)
		err = program.apply(&c, t.guests[name])
	}
	if err != nil {
		leave()
		return c, nil, &guestError{err}
	}
	t.adjustLimit()
	return c, func() { removeSecrets(); leave() }, nil
}

// launchGuest is launchContainer, with a workaround for agent.ErrSharedCgroups. That moves only the container's init
// process: the executor forks the guest's processes, so they stay under the task's limits.
func (t *task) launchGuest(ctx context.Context, image string) (*nested.Namespace, func(), error) {
	ns, leave, err := t.launchContainer(ctx, image)
	if !errors.Is(err, agent.ErrSharedCgroups) {
		return ns, leave, err
	}
	log.Printf("retrying with separate cgroups: %v", err)
	t.container.guestCgroups.Store(true)
	ns, leave, retryErr := t.launchContainer(ctx, image)
	if retryErr != nil {
		return nil, nil, fmt.Errorf("%w, and separate cgroups failed too: %w; put the program into the job's own "+
			"image or artifacts", err, retryErr)
	}
	return ns, leave, nil
}

// launchContainer launches a nested container from image and enters its mount namespace. The returned function leaves
// the namespace and removes the container.
func (t *task) launchContainer(ctx context.Context, image string) (*nested.Namespace, func(), error) {
	for {
		ns, leave, err := t.launchContainerOnce(ctx, image)
		if !errors.Is(err, agent.ErrInterrupted) || ctx.Err() != nil {
			return ns, leave, err
		}
		log.Printf("retrying with a new container: %v", err)
	}
}

func (t *task) launchContainerOnce(ctx context.Context, image string) (*nested.Namespace, func(), error) {
	if os.Getuid() != 0 {
		return nil, nil, fmt.Errorf("that %w", errNeedsRoot)
	}
	listener, err := nested.NewListener()
	if err != nil {
		return nil, nil, err
	}
	pull, id := t.definition.Pulls[image], "image-"+strconv.FormatInt(time.Now().UnixNano(), 36)
	c := agent.Container{
		Image: cmp.Or(pull.Name, image), Login: pull.Login, Volumes: []agent.Volume{{Path: sandboxVolume}},
		OwnCgroups: t.container.guestCgroups.Load(),
	}
	c.Program, c.Args = listener.InitCommand()
	for _, v := range api.InMountOrder(t.definition.Spec.Volumes) {
		if v.Host != "" {
			c.Volumes = append(c.Volumes, agent.Volume{Path: v.Path, Host: v.Host, ReadOnly: v.ReadOnly})
		}
	}
	remove := func() {
		t.removals.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), removeTimeout)
			defer cancel()
			t.removeContainer(ctx, id)
		})
	}
	start := time.Now()
	var ns *nested.Namespace
	if err = t.session.Launch(ctx, id, c); err == nil {
		ns, err = listener.Enter(ctx)
	}
	if errors.Is(err, agent.ErrInterrupted) {
		t.removeContainer(ctx, id) // first, or its init process could report to the next listener
		listener.Close()
		return nil, nil, err
	}
	if err != nil {
		err = cmp.Or(t.launchError(id), err)
		listener.Close()
		remove()
		return nil, nil, err
	}
	log.Printf("container %s has %s after %s", id, image, time.Since(start).Round(time.Millisecond))
	return ns, func() { ns.Leave(); remove() }, nil
}

// removeContainer removes a nested container. It waits for a restarting agent until ctx is done.
func (t *task) removeContainer(ctx context.Context, id string) {
	if err := t.session.Remove(ctx, id); err != nil {
		log.Printf("remove container %s: %v", id, err)
		t.removalFailed.Store(true)
	}
}

// launchError returns the error that Mesos's launch helper has written for a nested container, if there is one.
func (t *task) launchError(id string) error {
	sandbox, err := os.OpenRoot(t.containerSandbox()) // the job's user may have put a link or a pipe there
	if err != nil {
		return nil
	}
	defer sandbox.Close()
	stderr, err := sandbox.OpenFile("containers/"+id+"/stderr", os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	defer stderr.Close()
	text := make([]byte, 64<<10)
	n, _ := stderr.ReadAt(text, 0)
	for line := range strings.Lines(string(text[:n])) {
		if strings.HasPrefix(line, "Failed to ") {
			return fmt.Errorf("%.800s", strings.TrimSpace(line))
		}
	}
	return nil
}

// setUpGuest prepares the calling thread's container for a guest, and adapts c to its image. removeSecrets deletes the
// secret files there.
func (t *task) setUpGuest(c *process.Command, image *api.ImageConfig) (removeSecrets func(), err error) {
	if image == nil {
		return nil, errors.New("the scheduler sent no configuration for its image")
	}
	if entries, err := os.ReadDir("/tmp"); err == nil && len(entries) == 0 {
		if err := os.Chmod("/tmp", tmpDir.Mode); err != nil {
			return nil, err
		}
	}
	rootfs.ShowMemoryLimit(t.memory)
	if _, err := t.mountImageVolumes(image, ""); err != nil {
		return nil, err
	}
	if err := errors.Join(rootfs.ProtectCgroups(process.TaskCgroup), t.mountShared()); err != nil {
		return nil, err
	}
	if err := rootfs.MountDevices(); err != nil {
		return nil, err
	}
	user, err := t.guestUser(image)
	if err != nil {
		return nil, err
	}
	certificates, err := rootfs.EnsureCABundle()
	if err != nil {
		log.Print(err)
	}
	access, _ := t.secretsAccess(user.User, true) // owners are users of the job's image, which this one may lack
	if user.UID != 0 {
		access.Owners = nil
	}
	secretsDir, removeSecrets, err := t.secrets.WriteFiles(access)
	if err != nil {
		return nil, err
	}
	c.Dir, c.User = cmp.Or(image.Directory, t.sandbox()), user.User
	c.Env = t.environment(t.imageEnvironment(image, user.Home, certificates), secretsDir)
	c.StopSignal, err = stopSignal("", image)
	return removeSecrets, errors.Join(err, t.makeWorkDir(c.Dir, c.User, true))
}

// mountShared gives a guest the task's sandbox, volumes, host name and name resolution.
func (t *task) mountShared() error {
	err := t.withSandbox(sandboxVolume, func(sandbox string) error { return t.mountVolumes(sandboxVolume, sandbox) })
	if err != nil {
		return err
	}
	if err := unix.Unmount(sandboxVolume, unix.MNT_DETACH); err != nil {
		return fmt.Errorf("hide the executor's sandbox: %w", err)
	}
	if t.isConfined() {
		if err := errors.Join(process.JoinNamespaces(t.thread.ID, "ipc", "uts"), t.coverNameFiles(nil)); err != nil {
			return err
		}
	}
	return t.checkVolumePaths()
}

// guestUser returns the user of a guest. If the job sets a user, all images use that UID. The same applies if the main
// process runs directly on the agent: otherwise, a guest's setuid file in the sandbox would give it another user's
// privileges. In all other cases, each image uses its own user.
func (t *task) guestUser(image *api.ImageConfig) (rootfs.Account, error) {
	if t.definition.User != nil {
		a := rootfs.Account{User: t.user, Home: t.sandbox()}
		return a, a.AddToImage()
	}
	if t.definition.Image == nil || t.definition.Spec.User != "" {
		a, err := rootfs.LookupAccount(strconv.Itoa(int(t.user.UID)))
		a.User = t.user
		return a, err
	}
	a, err := rootfs.LookupAccount(cmp.Or(image.User, "0"))
	// The main process's group lets it share files that others may not read. Root's would open those of its own image.
	if t.user.GID != 0 && !slices.Contains(a.Groups, t.user.GID) {
		a.Groups = append(a.Groups, t.user.GID)
	}
	return a, err
}
