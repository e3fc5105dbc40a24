package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/perigee-sched/perigee/internal/retry"
)

// Container describes a container that the agent nests in the executor's. It shares the executor's user, PID namespace
// and network, but has an image's file system.
type Container struct {
	Image   string // as Mesos names it
	Login   []byte // for the image's registry, as Docker's config.json; may be empty
	Program string // path of its init process; the container ends when that exits
	Args    []string
	Volumes []Volume
	// OwnCgroups puts the init process into cgroups of its own, below the executor's. It needs Mesos 1.10.
	OwnCgroups bool
}

// ErrSharedCgroups means that a container can only start with OwnCgroups. Mesos's isolator for cgroups v2 has an
// inverted test in Cgroups2IsolatorProcess::isolate, and so calls controllers that it has not prepared.
var ErrSharedCgroups = errors.New("with cgroups v2, Mesos has a bug that breaks nested containers in their " +
	"parent's cgroups (" + sharedCgroupsMessage + ")")

const sharedCgroupsMessage = "Failed to prepare controllers: Unknown container"

// initResources limit Mesos's launch helper and the init process in OwnCgroups. They come from no offer, and the
// executor's limits still apply.
func initResources() []object {
	return []object{
		{"name": "cpus", "type": "SCALAR", "scalar": object{"value": 1}},
		{"name": "mem", "type": "SCALAR", "scalar": object{"value": 128}},
	}
}

// Volume is a directory that is mounted into a Container.
type Volume struct {
	Path     string // in the container
	Host     string // on the agent; "" means the executor's sandbox
	ReadOnly bool
}

type object = map[string]any

// info returns c as Mesos's ContainerInfo.
func (c *Container) info() object {
	docker := object{"name": c.Image}
	if len(c.Login) > 0 {
		docker["config"] = object{"type": "VALUE", "value": object{"data": c.Login}}
	}
	volumes := []object{}
	for _, v := range c.Volumes {
		mode, source := "RW", object{"type": "HOST_PATH", "host_path": object{"path": v.Host}}
		if v.ReadOnly {
			mode = "RO"
		}
		if v.Host == "" {
			source = object{"type": "SANDBOX_PATH", "sandbox_path": object{"type": "PARENT", "path": "."}}
		}
		volumes = append(volumes, object{"container_path": v.Path, "mode": mode, "source": source})
	}
	linux := object{"share_pid_namespace": true}
	if c.OwnCgroups {
		linux["share_cgroups"] = false
	}
	return object{
		"type": "MESOS", "volumes": volumes, "linux_info": linux,
		"mesos": object{"image": object{"type": "DOCKER", "docker": docker}},
	}
}

// ErrInterrupted means that the agent did not respond to a launch. Another attempt needs a new ID: a restarted agent
// destroys a container that it was preparing, and meanwhile accepts launches with that ID without starting anything.
var ErrInterrupted = errors.New("the agent did not respond")

// Launch launches a nested container. It returns once the agent has pulled the image, which can take minutes. The
// caller must call Remove even if Launch fails.
func (s *Session) Launch(ctx context.Context, id string, c Container) error {
	name := "LAUNCH_NESTED_CONTAINER"
	params := object{"container": c.info(), "command": object{"shell": false, "value": c.Program, "arguments": c.Args}}
	if c.OwnCgroups { // only this call takes resources; the same ACLs apply
		name, params["resources"] = "LAUNCH_CONTAINER", initResources()
	}
	code, err := s.callUntilStarted(ctx, id, name, params)
	if code == 0 && retry.Sleep(ctx, s.backoff()/4) == nil {
		return fmt.Errorf("%w: %w", ErrInterrupted, err)
	}
	if err != nil && strings.Contains(err.Error(), sharedCgroupsMessage) {
		return ErrSharedCgroups
	}
	return err
}

// Remove kills a nested container and waits until the agent has removed it and its files.
func (s *Session) Remove(ctx context.Context, id string) error {
	if code, err := s.containerCall(ctx, id, "KILL_NESTED_CONTAINER", object{}); err != nil &&
		code != http.StatusNotFound && code != http.StatusInternalServerError {
		return err // 404 and 500 mean that the container has just exited
	}
	if code, err := s.containerCall(ctx, id, "WAIT_NESTED_CONTAINER", object{}); err != nil &&
		code != http.StatusNotFound {
		return err
	}
	_, err := s.containerCall(ctx, id, "REMOVE_NESTED_CONTAINER", object{})
	return err
}

// containerCall sends an agent API call for a nested container, retrying while the agent restarts. It returns the HTTP
// status.
func (s *Session) containerCall(ctx context.Context, id, name string, params object) (code int, err error) {
	for {
		code, err = s.callUntilStarted(ctx, id, name, params)
		if code != 0 || retry.Sleep(ctx, s.backoff()/4) != nil {
			return code, err
		}
	}
}

// callUntilStarted is like containerCall, but retries only while the agent responds that it is starting. The status is
// 0 if there was no response, so the call may have had an effect.
func (s *Session) callUntilStarted(ctx context.Context, id, name string, params object) (code int, err error) {
	parent, _ := s.container.Load().(string)
	params["container_id"] = object{"value": id, "parent": identifier{parent}}
	for {
		code, err = s.callOnce(ctx, name, object{"type": name, strings.ToLower(name): params})
		isStarting := code == http.StatusServiceUnavailable || errors.Is(err, errNoRoute)
		if !isStarting || ctx.Err() != nil {
			return code, err
		}
		retry.Sleep(ctx, s.backoff()/4)
	}
}

// errNoRoute is the response of a starting agent: a 404 without a body. That for an unknown container has one.
var errNoRoute = errors.New("the agent does not serve its API yet")

func (s *Session) callOnce(ctx context.Context, name string, call object) (int, error) {
	resp, err := s.postTo(ctx, s.url(), name, call)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK, http.StatusAccepted:
		_, err = io.Copy(io.Discard, resp.Body)
		return resp.StatusCode, err
	case http.StatusUnauthorized:
		return resp.StatusCode, errors.New("the agent lets no executor make containers: " +
			"start it with --authenticate_http_executors and --jwt_secret_key, as it has --authenticate_http_readwrite")
	case http.StatusForbidden:
		return resp.StatusCode, errors.New("the agent's --acls forbid it: allow launch_nested_containers_as_user and " +
			"launch_nested_containers_under_parent_with_user, " +
			"or start the agent with --authenticate_http_executors, which lets executors make containers " +
			"inside of their own")
	}
	body := newRejection(name, resp).body
	if resp.StatusCode == http.StatusNotFound && body == "" {
		return resp.StatusCode, errNoRoute
	}
	return resp.StatusCode, fmt.Errorf("the agent responded: %s", body)
}
