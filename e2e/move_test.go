package e2e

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
	*world
	users   *load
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
		o.users.awaitSome(i.name)
	}
}

// stop withdraws the last instance, and ends it once users no longer reach it.
func (o *oldScheduler) stop() {
	o.Helper()
	last := len(o.running) - 1
	i := o.running[last]
	o.running = o.running[:last]
	o.remove(i)
	o.users.awaitNone(i.name)
	i.Close()
}

// awaitSome waits for a response from a version.
func (l *load) awaitSome(version string) {
	l.w.Helper()
	before := l.count()
	require.Eventually(l.w, func() bool { return l.since(before)[version] > 0 }, timeout, requestInterval, "%s answers",
		version)
}

// awaitNone waits until a version has none of 50 responses.
func (l *load) awaitNone(version string) {
	l.w.Helper()
	before := l.count()
	require.Eventually(l.w, func() bool {
		since, all := l.since(before), 0
		for _, n := range since {
			all += n
		}
		if since[version] > 0 {
			before = l.count()
		}
		return since[version] == 0 && all >= 50
	}, timeout, requestInterval, "%s gets no more requests", version)
}

// migrate moves a service to Perigee instance by instance, and back, as docs/migrating/migrate.md says. between is called
// whenever both schedulers run instances.
func (o *oldScheduler) migrate(name, file string, between func(ofPerigee int)) {
	o.Helper()
	job, all := o.job(name), len(o.running)
	o.must("deploy", o.file(name, file)) // with one instance
	o.users.awaitSome("v1")
	for n := 1; n < all; n++ {
		between(n)
		o.stop()
		o.must("scale", job, strconv.Itoa(n+1))
		o.awaitReady(job, n+1)
	}
	between(all)
	o.stop()
	o.users.awaitOnly("v1")

	for n := all - 1; n > 0; n-- {
		o.start()
		o.must("scale", job, strconv.Itoa(n))
		o.awaitReady(job, n)
		between(n)
	}
	o.start()
	o.must("pause", job)
	o.awaitReady(job, 0)
	o.users.awaitNone("v1")
	o.must("remove", job, "--yes")
	for _, i := range o.running {
		o.users.awaitSome(i.name)
	}
	o.users.requireNoErrors()
}

// auroraMember is a member in the format of Aurora's announcer, which creates it as an ephemeral znode with a sequence.
const auroraMember = `{"additionalEndpoints": {"aurora": {"host": "127.0.0.1", "port": %[1]s}, "http": {"host": "127.0.0.1", "port": %[1]s}},
	"serviceEndpoint": {"host": "127.0.0.1", "port": %[1]s}, "shard": %[2]s, "status": "ALIVE"}`

// A service of Aurora moves to Perigee and back. HAProxy gets its servers from the ServerSet, as with Synapse, and
// must not notice who runs them.
func TestMove_Aurora(t *testing.T) {
	a := startServerSetWorld(t)
	job := a.job("shop")
	set := "/services/" + job
	conn, _, err := zk.Connect([]string{a.zookeeper.Address}, timeout, zk.WithLogInfo(false))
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
	old := &oldScheduler{world: a.world, add: func(i *oldInstance) {
		_, port, _ := strings.Cut(i.address, ":")
		p, err := conn.Create(set+"/member_", fmt.Appendf(nil, auroraMember, port, strings.TrimPrefix(i.name, "old-")),
			zk.FlagEphemeral|zk.FlagSequence, zk.WorldACL(zk.PermAll))
		require.NoError(t, err)
		members[i.address] = p
	}, remove: func(i *oldInstance) { require.NoError(t, conn.Delete(members[i.address], -1)) }}
	for range 3 {
		old.start()
	}
	old.users = a.startLoad(a.haproxyFor(job, set))
	old.users.awaitSome("old-2")
	old.migrate("shop", strings.Replace(shop, "instances: 4", "instances: 1", 1), func(int) {})
}

// haproxyFor starts HAProxy with the members of a ServerSet, and reloads it when they change.
func (a *serverSetWorld) haproxyFor(job, set string) (url string) {
	a.Helper()
	servers := filepath.Join(a.TempDir(), "servers.cfg")
	write := func() <-chan zk.Event {
		members, changed, err := a.reader.Members(set)
		require.NoError(a, err)
		text := "backend " + backend(job) + "\n"
		for _, m := range members {
			text += fmt.Sprintf("    server %s %s check\n", m.Name, m.Service)
		}
		require.NoError(a, os.WriteFile(servers, []byte(text), 0o644))
		return changed
	}
	changed := write()
	url, reload := a.startHAProxy(job, servers)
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
	require.NoError(t, shared.open())
	b := startBalancer(t)
	p := shared.ownScheduler(t, "moving", "--balancer-url", b.api.URL+"/request?authkey=key")
	w := newWorld(t, p.url)
	s := &singularity{oldScheduler: &oldScheduler{world: w}, balancer: b}
	s.add = func(i *oldInstance) { s.change([]string{i.address}, nil) }
	s.remove = func(i *oldInstance) { s.change(nil, []string{i.address}) }
	for range 3 {
		s.start()
	}
	s.users = w.startLoad(b.front.URL)
	s.users.awaitSome("old-2")
	text := strings.NewReplacer("instances: 4", "instances: 1", shopDrain, "drain: 100ms").Replace(shop) +
		"balancer: {service: Shop, groups: [test], path: /shop}\n"
	s.migrate("shop", text, func(ofPerigee int) {
		if ofPerigee == 2 {
			return // Perigee notices a loss within 20 seconds: the first and the last instance are enough
		}
		s.check()
		require.Len(t, s.upstreams(), len(s.running), "the check leaves only Singularity's instances")
		w.await(w.job("shop"), "Perigee's instances are back", func() bool {
			return len(s.upstreams()) == len(s.running)+ofPerigee
		})
	})
	require.Contains(t, w.must("events", "--type", "job.balancer_lost"), w.job("shop"))
}
