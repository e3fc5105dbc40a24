package mesos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/agent"

	"github.com/perigee-sched/perigee/internal/libprocess"
)

// An agent pulls an image only to start a container, and counts that towards the time in which an executor has to
// register: an image that takes longer never starts. A container without an executor has no such limit. So to pull an
// image in advance, Perigee starts one that runs nothing.

// maxPulls limits the concurrent pulls of an agent.
const maxPulls = 256

// errContainerExists means that an agent has launched nothing, because it has a container with that ID.
var errContainerExists = errors.New("the container exists")

// maxLayerRetries limits the retries of a pull after races with other pulls.
const maxLayerRetries = 3

// isLayerRace reports whether a pull failed because a concurrent one stored a layer of the image first. Mesos then
// skips the layer, but still tries to remove the archive that it would have extracted. A retry finds the layer in the
// store.
func isLayerRace(err error) bool {
	return err != nil && strings.Contains(err.Error(), "-archive' after extraction: No such file or directory")
}

// Pull has an agent pull an image, and waits until that is done. url and host are those of the agent.
//
// Mesos never removes the sandbox of such a container, and REMOVE_CONTAINER, which is for nested ones, would crash the
// agent. So Pull takes the first ID that is not in use, which leaves only as many sandboxes as there were concurrent
// pulls.
func (d *Driver) Pull(ctx context.Context, url, host, job, image string) error {
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return d.o.dial(ctx, address) }
	// It responds only after the pull.
	p := puller{&http.Client{Transport: d.o.Credentials.transport(d.o.TLS, dial, 0)}, url, host}
	defer p.client.CloseIdleConnections()
	kind, shell, placeholder := mesos.ContainerInfo_MESOS, false, "/perigee-only-pulls-the-image"
	launch := &agent.Call_LaunchContainer{
		Command: &mesos.CommandInfo{Shell: &shell, Value: &placeholder},
		Container: &mesos.ContainerInfo{
			Type: &kind, Mesos: &mesos.ContainerInfo_MesosInfo{Image: imageOf(job, image, d.o.Logins)},
		},
		Resources: []mesos.Resource{scalarResource("cpus", minExecutorCPUs), scalarResource("mem", minExecutorMemory)},
	}
	retries := 0
	for n := range maxPulls {
		launch.ContainerID.Value = "perigee-pull-" + strconv.Itoa(n)
		err := p.call(ctx, &agent.Call{Type: agent.Call_LAUNCH_CONTAINER, LaunchContainer: launch})
		if isLayerRace(err) && retries < maxLayerRetries {
			retries++
		} else if !errors.Is(err, errContainerExists) {
			return err
		}
	}
	return fmt.Errorf("agent %s is already pulling %d images: try again later", host, maxPulls)
}

func scalarResource(name string, value float64) mesos.Resource {
	kind := mesos.SCALAR
	return mesos.Resource{Name: name, Type: &kind, Scalar: &mesos.Value_Scalar{Value: value}}
}

// puller calls the API of an agent.
type puller struct {
	client    *http.Client
	url, host string
}

func (p puller) call(ctx context.Context, call *agent.Call) error {
	body, err := call.Marshal()
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, p.url+"/api/v1", bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Host = p.host // its certificate may be for this name, while the URL has its address
	request.Header.Set("Content-Type", protobufType)
	request.Header.Set("Accept", protobufType)
	resp, err := p.client.Do(request)
	if err != nil {
		return fmt.Errorf("agent %s does not respond: %w", p.host, err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	rejection := libprocess.ParseRejection(resp, string(text), "launch_standalone_containers")
	switch {
	case err != nil:
		return fmt.Errorf("agent %s does not respond: %w", p.host, err)
	case rejection != nil:
		return fmt.Errorf("agent %s rejects %s, which pulls the image: %w", p.host, call.Type, rejection)
	case resp.StatusCode == http.StatusAccepted:
		return errContainerExists
	case resp.StatusCode/100 != 2:
		return errors.New(strings.TrimPrefix(strings.TrimSpace(string(text)), "Failed to launch container: "))
	}
	return nil
}
