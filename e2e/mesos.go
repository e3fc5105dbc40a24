package e2e

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/libprocess"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// StartCluster starts a Mesos cluster for one test, as startMesos does.
func StartCluster(t *testing.T, name string, opts mesostest.Options) *Cluster {
	t.Helper()
	c := &Cluster{}
	t.Cleanup(func() {
		if t.Failed() && c.Real != nil {
			t.Log(c.Real.LogTails())
		}
		require.NoError(t, c.Close())
	})
	require.NoError(t, c.startMesos(name, opts))
	return c
}

// Agents returns n agents with default options.
func Agents(n int) []mesostest.AgentOptions { return make([]mesostest.AgentOptions, n) }

// CheckImages returns why clusters cannot run container images, or nil if they can.
func CheckImages() error {
	if mesostest.Enabled() {
		return nil
	}
	return devcluster.CheckImages(Built.Dir)
}

// startMesos starts real Mesos if the tests are to run on it, or else devcluster, which ignores Mesos's flags.
func (c *Cluster) startMesos(name string, opts mesostest.Options) (err error) {
	name = program.UniqueName(name)
	opts.Dir = cmp.Or(opts.Dir, filepath.Join(Built.Dir, "mesos-"+name))
	if !mesostest.Enabled() {
		return c.startDevcluster(name, opts)
	}
	c.Real, err = mesostest.Start(opts)
	if err == nil {
		c.Master = c.Real.Master()
	}
	return err
}

func (c *Cluster) startDevcluster(name string, opts mesostest.Options) error {
	args := []string{Built.Perigee, "devcluster", "--dir", opts.Dir, "--listen", "127.0.0.1:0", "--allocation-interval",
		"200ms", "--ephemeral",
		"--agents", strconv.Itoa(len(opts.Agents)), "--masters", strconv.Itoa(max(opts.Masters, 1)),
		"--zk", opts.ZooKeeper,
		"--domain", opts.Domain, "--credentials", opts.Credentials}
	for i, a := range opts.Agents {
		if a.CNI != nil {
			return errors.New("a CNI network needs real Mesos")
		}
		resources, err := a.ResourcesFlag(c.claimPorts)
		if err != nil {
			return err
		}
		args = append(args, "--resources", resources, "--attributes", a.Attributes)
		args = append(args, containerizerFlags(a, i+1)...)
	}
	if opts.SeparateCaches {
		args = append(args, "--separate-caches")
	}
	if opts.TLS != nil {
		args = append(args, "--tls-cert", opts.TLS.Cert, "--tls-key", opts.TLS.Key)
	}
	if opts.TrustedCAs != "" {
		args = append([]string{"env", "SSL_CERT_FILE=" + opts.TrustedCAs}, args...)
	}
	p, err := program.Start(Built.Dir, name+"-devcluster", args[0], args[1:]...)
	if err != nil {
		return err
	}
	c.processes = append(c.processes, p)
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	line, err := p.Stdout.Await(ctx, "master http")
	if err != nil {
		return fmt.Errorf("devcluster: %w", err)
	}
	_, c.Master, _ = strings.Cut(line, "://")
	return nil
}

// claimPorts claims n ports until Close.
func (c *Cluster) claimPorts(n int) (*testport.Range, error) {
	ports, err := testport.Claim(n)
	if err == nil {
		c.ports = append(c.ports, ports)
	}
	return ports, err
}

// containerizerFlags returns devcluster's flags for agent n.
func containerizerFlags(a mesostest.AgentOptions, n int) []string {
	var provider, socket string
	if a.Images {
		provider = "docker"
	}
	if a.Docker != nil {
		socket = a.Docker.Socket
	}
	return []string{"--ip", a.ListenIP(n), "--image-providers", provider,
		"--docker", dockertest.CLI(), "--docker-socket", socket}
}

// WithPorts adds ports to the resources of an agent. Agents share this machine's ports with each other and with other
// tests, so they must be claimed.
func WithPorts(resources string, ports *testport.Range) string {
	return fmt.Sprintf("%s;ports:[%d-%d]", resources, ports.First, ports.Last)
}

// TearDown removes the framework of that name.
func (c *Cluster) TearDown(framework string) error {
	var response struct {
		GetFrameworks struct {
			Frameworks []struct {
				FrameworkInfo struct {
					Name string
					ID   struct{ Value string }
				} `json:"framework_info"`
			}
		} `json:"get_frameworks"`
	}
	if err := c.Operate(map[string]any{"type": "GET_FRAMEWORKS"}, &response); err != nil {
		return err
	}
	for _, f := range response.GetFrameworks.Frameworks {
		if info := f.FrameworkInfo; info.Name == framework {
			err := c.Operate(map[string]any{"type": "TEARDOWN", "teardown": map[string]any{
				"framework_id": map[string]any{"value": info.ID.Value}}}, nil)
			if err != nil {
				return err
			}
		}
	}
	return nil
}

var ErrUnknownCall = errors.New("this version of Mesos does not know the call")

// Operate calls the master's operator API.
func (c *Cluster) Operate(call, response any) error {
	body, err := json.Marshal(call)
	if err != nil {
		return err
	}
	req, err := http.NewRequest(http.MethodPost, cmp.Or(c.operatorURL, "http://"+c.Master+"/api/v1"),
		bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Accept", "application/json")
	resp, err := cmp.Or(c.operator, http.DefaultClient).Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if libprocess.IsUnknownCall(resp.StatusCode, string(text)) {
		err = ErrUnknownCall
	}
	if err != nil || resp.StatusCode > 299 {
		return fmt.Errorf("operator call %s: %s %s %w", body, resp.Status, text, err)
	}
	if response == nil {
		return nil
	}
	return json.Unmarshal(text, response)
}

// ClusterOf starts a cluster with these agents for one test.
func ClusterOf(t *testing.T, agents ...mesostest.AgentOptions) *Cluster {
	t.Helper()
	return StartCluster(t, "volumes", mesostest.Options{Agents: agents})
}
