package volumes

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

const etcdService = `job: JOB
kind: service
instances: 3
command: |
  sleep 3 # longer than the drain's deadline
  exec %s --name $PERIGEE_HOST --data-dir data/etcd --initial-cluster %s \
    --listen-client-urls http://$PERIGEE_HOST:$PORT_CLIENT --advertise-client-urls http://$PERIGEE_HOST:$PORT_CLIENT \
    --listen-peer-urls http://$PERIGEE_HOST:$PORT_PEER --initial-advertise-peer-urls http://$PERIGEE_HOST:$PORT_PEER
ports: [client, peer]
port_mappings: {client: {host: %d}, peer: {host: %d}}
health: {command: {command: 'curl -sf http://$PERIGEE_HOST:$PORT_CLIENT/health'}, interval: 1s, failures: 50}
ready: {after: 0s}
availability: {min: 2}
resources: {cpus: 0.2, memory: 256MiB}
volumes: [{name: data, path: data, size: 256MiB}]
`

func TestVolumes_EtcdKeepsItsQuorumThroughRebootsOfAllAgents(t *testing.T) {
	e2e.RequireRealMesos(t)
	t.Parallel()
	etcd := filepath.Join(e2e.Built.Dir, "etcd") // tasks cannot read the cache
	require.NoError(t, exec.Command("cp", testenv.File(t, "/usr/bin/etcd"), etcd).Run())
	ports := testport.ClaimFor(t, 2)
	agent := mesostest.AgentOptions{
		Resources: fmt.Sprintf("cpus:2;mem:1024;disk:1024;ports:[%d-%d]", ports.First, ports.First+1)}
	w := beginVolumes(t, e2e.ClusterOf(t, agent, agent, agent))
	job := w.JobName("etcd")
	var agents []api.Agent
	w.Await(job, "all agents are known", func() bool {
		agents, _ = w.Agents(w.Ctx)
		return len(agents) == 3
	})
	var hosts, peers []string
	db := new(etcdWriter)
	for _, a := range agents {
		hosts, peers = append(hosts, a.Host), append(peers, fmt.Sprintf("%s=http://%[1]s:%d", a.Host, ports.First+1))
		db.members = append(db.members, fmt.Sprintf("%s:%d", a.Host, ports.First))
	}
	w.Must("deploy", w.JobFile("etcd",
		fmt.Sprintf(etcdService, etcd, strings.Join(peers, ","), ports.First, ports.First+1)))
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() { db.write(t.Context()) })

	for _, flags := range [][]string{{"--batch", "1", "--deadline", "2s"}, nil} {
		w.Must(slices.Concat([]string{"agent", "drain", "--yes", "--detach"}, flags, hosts)...)
		for range hosts {
			host := w.awaitDrained(job)
			require.NoError(t, w.Cluster.Real.Agent(host).Reboot())
			want := db.acknowledged.Load() + 10
			w.Await(job, "two members accept writes", func() bool { return db.acknowledged.Load() >= want })
			w.Must("agent", "activate", host)
		}
		awaitOutput(w.World, "3/3 ready", "status", job)
	}
	require.False(t, db.lostQuorum.Load())
	want := db.acknowledged.Load()
	for _, member := range db.members {
		var found struct {
			Count int64 `json:"count,string"`
		}
		w.Await(job, member+" responds", func() bool {
			return callEtcd(w.Ctx, member, "range", map[string]any{"key": etcdKey(0), "range_end": etcdKey(want)},
				&found)
		})
		require.Equal(t, want, found.Count)
	}
	t.Logf("%d acknowledged writes", want)
}

// awaitDrained returns the next machine that may be switched off.
func (w *volumeWorld) awaitDrained(job string) (host string) {
	w.Await(job, "a machine is empty", func() bool {
		agents, err := w.Agents(w.Ctx)
		require.NoError(w, err)
		for _, a := range agents {
			if a.Hold != nil && a.Hold.DrainedAt != nil {
				host = a.Host
			}
		}
		return host != ""
	})
	return host
}

// etcdWriter writes consecutive keys to any member, and checks before each that a majority listens.
type etcdWriter struct {
	members      []string
	acknowledged atomic.Int64
	lostQuorum   atomic.Bool
}

func (e *etcdWriter) write(ctx context.Context) {
	for ; ctx.Err() == nil; retry.Sleep(ctx, 20*time.Millisecond) {
		var up []string
		for _, member := range e.members {
			if conn, err := net.Dial("tcp", member); err == nil {
				up = append(up, member)
				_ = conn.Close()
			}
		}
		n := e.acknowledged.Load()
		if len(up) < 2 {
			e.lostQuorum.Store(true)
		} else if callEtcd(ctx, up[int(n)%len(up)], "put", map[string]any{"key": etcdKey(n)}, new(any)) {
			e.acknowledged.Add(1)
		}
	}
}

func etcdKey(n int64) []byte { return fmt.Appendf(nil, "%09d", n) }

// callEtcd calls a method of etcd's JSON gateway, and reports whether it succeeded.
func callEtcd(ctx context.Context, member, method string, request, response any) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	body, _ := json.Marshal(request) // only bytes
	req, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+member+"/v3/kv/"+method, bytes.NewReader(body))
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	return resp.StatusCode == http.StatusOK && json.NewDecoder(resp.Body).Decode(response) == nil
}
