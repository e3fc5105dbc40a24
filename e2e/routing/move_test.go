package routing

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
)

// oldInstance is an instance of a service that another scheduler runs. It responds with its name.
type oldInstance struct {
	*httptest.Server
	name    string
	address string
}

// oldScheduler runs the first instances of a service, and those that it gets back.
type oldScheduler struct {
	*e2e.World
	users   *e2e.Load
	running []*oldInstance
	add     func(*oldInstance) // announces an instance
	remove  func(*oldInstance) // withdraws it
}

// start adds an instance, and waits until users reach it.
func (o *oldScheduler) start() {
	o.Helper()
	i := &oldInstance{name: fmt.Sprintf("old-%d", len(o.running))}
	i.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, i.name)
	}))
	o.Cleanup(i.Close)
	i.address = i.Listener.Addr().String()
	o.running = append(o.running, i)
	o.add(i)
	if o.users != nil {
		o.users.AwaitSome(i.name)
	}
}

// stop withdraws the last instance, and ends it once users no longer reach it.
func (o *oldScheduler) stop() {
	o.Helper()
	last := len(o.running) - 1
	i := o.running[last]
	o.running = o.running[:last]
	o.remove(i)
	o.users.AwaitNone(i.name)
	i.Close()
}

// migrate moves a service to Perigee instance by instance, and back, as docs/migrating/migrate.md says. between is called
// whenever both schedulers run instances.
func (o *oldScheduler) migrate(name, file string, between func(ofPerigee int)) {
	o.Helper()
	job, all := o.JobName(name), len(o.running)
	o.Must("deploy", o.JobFile(name, file)) // with one instance
	o.users.AwaitSome("v1")
	for n := 1; n < all; n++ {
		between(n)
		o.stop()
		o.Must("scale", job, strconv.Itoa(n+1))
		o.AwaitReady(job, n+1)
	}
	between(all)
	o.stop()
	o.users.AwaitOnly("v1")

	for n := all - 1; n > 0; n-- {
		o.start()
		o.Must("scale", job, strconv.Itoa(n))
		o.AwaitReady(job, n)
		between(n)
	}
	o.start()
	o.Must("pause", job)
	o.AwaitReady(job, 0)
	o.users.AwaitNone("v1")
	o.Must("job", "remove", job, "--yes")
	for _, i := range o.running {
		o.users.AwaitSome(i.name)
	}
	o.users.RequireNoErrors()
}

// auroraMember is a member in the format of Aurora's announcer, which creates it as an ephemeral znode with a sequence.
const auroraMember = `{"additionalEndpoints": {"aurora": {"host": "127.0.0.1", "port": %[1]s}, "http": {"host": "127.0.0.1", "port": %[1]s}},
	"serviceEndpoint": {"host": "127.0.0.1", "port": %[1]s}, "shard": %[2]s, "status": "ALIVE"}`

// A service of Aurora moves to Perigee and back. HAProxy gets its servers from the ServerSet, as with Synapse, and
// must not notice who runs them.
func TestMove_Aurora(t *testing.T) {
	a := startServerSetWorld(t)
	job := a.JobName("shop")
	set := "/services/" + job
	conn, _, err := zk.Connect([]string{a.zookeeper.Address}, e2e.Timeout, zk.WithLogInfo(false))
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	for i, c := range set {
		if c == '/' && i > 0 {
			_, err := conn.Create(set[:i], nil, 0, zk.WorldACL(zk.PermAll))
			require.True(t, err == nil || err == zk.ErrNodeExists, err)
		}
	}
	_, err = conn.Create(set, nil, 0, zk.WorldACL(zk.PermAll))
	require.NoError(t, err)

	members := map[string]string{}
	old := &oldScheduler{World: a.World, add: func(i *oldInstance) {
		_, port, _ := strings.Cut(i.address, ":")
		p, err := conn.Create(set+"/member_", fmt.Appendf(nil, auroraMember, port, strings.TrimPrefix(i.name, "old-")),
			zk.FlagEphemeral|zk.FlagSequence, zk.WorldACL(zk.PermAll))
		require.NoError(t, err)
		members[i.address] = p
	}, remove: func(i *oldInstance) { require.NoError(t, conn.Delete(members[i.address], -1)) }}
	for range 3 {
		old.start()
	}
	old.users = a.StartLoad(a.haproxyFor(job, set))
	old.users.AwaitSome("old-2")
	old.migrate("shop", strings.Replace(e2e.Shop, "instances: 4", "instances: 1", 1), func(int) {})
}

// haproxyFor starts HAProxy with the members of a ServerSet, and reloads it when they change.
func (a *serverSetWorld) haproxyFor(job, set string) (url string) {
	a.Helper()
	servers := filepath.Join(a.TempDir(), "servers.cfg")
	write := func() <-chan zk.Event {
		members, changed, err := a.reader.Members(set)
		require.NoError(a, err)
		text := "backend " + e2e.Backend(job) + "\n"
		for _, m := range members {
			text += fmt.Sprintf("    server %s %s check\n", m.Name, m.Service)
		}
		require.NoError(a, os.WriteFile(servers, []byte(text), 0o644))
		return changed
	}
	changed := write()
	url, reload := a.StartHAProxy(job, servers)
	ctx, cancel := context.WithCancel(context.Background())
	var following sync.WaitGroup
	following.Go(func() {
		for {
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
			changed = write()
			var out bytes.Buffer
			c := exec.Command(reload[0], reload[1:]...)
			c.Stdout, c.Stderr = &out, &out
			if err := errors.Join(program.Detach(c), c.Wait()); err != nil {
				a.Errorf("reload HAProxy: %v: %s", err, &out)
			}
		}
	})
	a.Cleanup(func() {
		cancel()
		following.Wait()
	})
	return url
}

// singularity changes the upstreams of a service through Baragon's API, as Singularity does.
type singularity struct {
	*oldScheduler
	balancer *balancer
	requests int
}

func (s *singularity) change(add, remove []string) {
	s.Helper()
	list := func(all []string) []map[string]string {
		out := []map[string]string{}
		for _, u := range all {
			out = append(out, map[string]string{"upstream": u, "group": "default"})
		}
		return out
	}
	s.requests++
	id := fmt.Sprintf("Shop-%d", s.requests)
	body, err := json.Marshal(map[string]any{"loadBalancerRequestId": id,
		"loadBalancerService": map[string]any{"serviceId": "Shop"},
		"addUpstreams":        list(add), "removeUpstreams": list(remove), "action": "UPDATE"})
	require.NoError(s, err)
	for _, call := range []struct{ method, path string }{
		{http.MethodPost, "/request"}, {http.MethodGet, "/request/" + id},
	} {
		req, err := http.NewRequest(call.method, s.balancer.api.URL+call.path+"?authkey=key", bytes.NewReader(body))
		require.NoError(s, err)
		resp, err := http.DefaultClient.Do(req)
		require.NoError(s, err)
		require.NoError(s, resp.Body.Close())
		require.Equal(s, http.StatusOK, resp.StatusCode)
	}
}

func (s *singularity) upstreams() []string {
	s.balancer.mu.Lock()
	defer s.balancer.mu.Unlock()
	return slices.Clone(s.balancer.upstreams)
}

// check is Singularity's upstream check: it removes what is not its own, unless nothing would remain.
func (s *singularity) check() {
	current := s.upstreams()
	extra := slices.DeleteFunc(slices.Clone(current), func(u string) bool {
		return slices.ContainsFunc(s.running, func(i *oldInstance) bool { return i.address == u })
	})
	if len(extra) > 0 && len(extra) < len(current) {
		s.change(nil, extra)
	}
}

// A service of Singularity moves to Perigee and back behind Baragon, while Singularity's upstream check removes
// Perigee's instances.
func TestMove_Singularity(t *testing.T) {
	t.Parallel()
	require.NoError(t, e2e.Shared.Open())
	b := startBalancer(t)
	p := e2e.Shared.OwnScheduler(t, "moving", "--balancer-url", b.api.URL+"/request?authkey=key")
	w := e2e.NewWorld(t, p.URL)
	s := &singularity{oldScheduler: &oldScheduler{World: w}, balancer: b}
	s.add = func(i *oldInstance) { s.change([]string{i.address}, nil) }
	s.remove = func(i *oldInstance) { s.change(nil, []string{i.address}) }
	for range 3 {
		s.start()
	}
	s.users = w.StartLoad(b.front.URL)
	s.users.AwaitSome("old-2")
	text := strings.NewReplacer("instances: 4", "instances: 1", e2e.ShopDrain, "drain: 100ms").Replace(e2e.Shop) +
		"balancer: {service: Shop, groups: [test], path: /shop}\n"
	s.migrate("shop", text, func(ofPerigee int) {
		if ofPerigee == 2 {
			return // Perigee notices a loss within 20 seconds: the first and the last instance are enough
		}
		s.check()
		require.Len(t, s.upstreams(), len(s.running), "the check leaves only Singularity's instances")
		w.Await(w.JobName("shop"), "Perigee's instances are back", func() bool {
			return len(s.upstreams()) == len(s.running)+ofPerigee
		})
	})
	require.Contains(t, w.Must("event", "list", "--type", "job.balancer_lost"), w.JobName("shop"))
}
