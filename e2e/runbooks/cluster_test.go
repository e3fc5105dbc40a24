package runbooks

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
	"github.com/perigee-sched/perigee/internal/testsupport/tlstest"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

const (
	initCode = "the-code-for-the-first-token"
	// The manual's HAProxy lists this many schedulers.
	manualSchedulers = 3
)

// setup is how a cluster is installed.
type setup struct {
	perigee      string // path of the program that it starts with
	localJournal bool   // one scheduler, instead of three with a ZooKeeper ensemble
}

// cluster has schedulers behind the manual's HAProxy, with TLS and tokens.
type cluster struct {
	setup
	*testing.T             // of the current procedure
	root        *testing.T // owns what outlasts a procedure
	dir         string
	mesos       *e2e.Cluster
	ensemble    []*zktest.Server
	ensembleDir string
	password    string // of the journal in ZooKeeper
	schedulers  []*scheduler
	haproxy     *program.Process
	address     string // of HAProxy
	storeURL    string // for outputs
	token       string
	nextCA      *tlstest.Authority // all but the schedulers and the watcher trust it from the start
}

// scheduler has a proxy on each of its links.
type scheduler struct {
	*program.Process
	name        string
	perigee     string // path of the installed program
	listen      string
	api, master *zktest.Proxy
	zookeeper   []*zktest.Proxy
}

func (s *scheduler) url() string { return "https://" + s.api.Address }

func startCluster(t *testing.T, setup setup, storeURL string) *cluster {
	testenv.Program(t, "haproxy")
	dir, err := os.MkdirTemp(e2e.Built.Dir, "runbooks")
	require.NoError(t, err)
	require.NoError(t, os.Chmod(dir, 0o777)) // tasks run as other users
	c := &cluster{setup: setup, T: t, root: t, dir: dir, address: testport.Address(t), storeURL: storeURL,
		password: "the old password"}
	require.NoError(t, os.Mkdir(c.path("lib"), 0o700)) // stands for /var/lib/perigee
	c.nextCA = tlstest.NewAuthority(t, t.TempDir())
	tlstest.NewAuthority(t, dir).Issue(c.path("cert.pem"), c.path("key.pem"))
	c.must("cat ca.pem " + c.nextCA.File + " >trusted.pem && perigee secret key secrets.key")
	c.mesos = e2e.StartCluster(t, "runbooks",
		mesostest.Options{Dir: c.path("mesos"), Agents: e2e.Agents(2), TrustedCAs: c.path("trusted.pem")})
	if c.localJournal {
		c.addScheduler()
	} else {
		c.startEnsemble()
		for range manualSchedulers {
			c.addScheduler()
		}
		c.follow("runuser -u perigee -- perigee state create")
	}
	c.startAll()
	c.restartHAProxy()
	c.token = c.must("perigee token init -m ann --code " + initCode)
	return c
}

func (c *cluster) path(name string) string { return filepath.Join(c.dir, name) }

func (c *cluster) write(name, text string) {
	require.NoError(c, os.WriteFile(c.path(name), []byte(text), 0o600))
}

func (c *cluster) startEnsemble() {
	var err error
	c.ensembleDir = c.path(program.UniqueName("zookeeper"))
	c.ensemble, err = zktest.StartEnsemble(c.ensembleDir, 3, zktest.Options{})
	testenv.Require(c, err)
	for _, server := range c.ensemble {
		c.root.Cleanup(server.Close)
	}
	for _, s := range c.schedulers {
		c.configure(s)
	}
}

func (c *cluster) proxyTo(address string) *zktest.Proxy {
	p, err := zktest.NewProxy(address)
	require.NoError(c, err)
	c.root.Cleanup(p.Close)
	return p
}

func (c *cluster) addScheduler() *scheduler {
	s := &scheduler{name: program.UniqueName("scheduler"), perigee: c.perigee, listen: testport.Address(c.root)}
	s.api, s.master = c.proxyTo(s.listen), c.proxyTo(c.mesos.Master)
	c.configure(s)
	c.schedulers = append(c.schedulers, s)
	return s
}

const configuration = `
cluster: prod
journal: $journal
history: {url: "sqlite://$dir/lib/$name.db"}
mesos: {master: "$master", framework_name: runbooks}
api: {listen: "$listen", public_url: "$url", tls: {cert: $dir/cert.pem, key: $dir/key.pem, ca: $dir/ca.pem}}
access: {mode: token, init_code: $code}
executor: {url: "https://$haproxy/v1/executor/perigee-executor", cache_dir: $dir/cache}
secrets: {key: $dir/secrets.key}
identity: {issuer: "https://$haproxy", ttl: 20s}
outputs: {url: "$store"}
marathon: {apps: /shop=shop/test}
`

func (c *cluster) configure(s *scheduler) {
	var servers []string
	s.zookeeper = nil
	for _, server := range c.ensemble {
		p := c.proxyTo(server.Address)
		s.zookeeper = append(s.zookeeper, p)
		servers = append(servers, p.Address)
	}
	journal := fmt.Sprintf(`{url: "zk://%s/perigee", credentials: "perigee:%s"}`,
		strings.Join(servers, ","), c.password)
	if c.localJournal {
		journal = fmt.Sprintf(`{url: "file://%s"}`, c.path("lib/journal"))
	}
	values := map[string]string{"journal": journal, "dir": c.dir, "name": s.name,
		"master": s.master.Address, "listen": s.listen, "url": s.url(), "code": initCode, "haproxy": c.address,
		"store": c.storeURL}
	c.write(s.name+".yaml", os.Expand(configuration, func(name string) string { return values[name] }))
}

// spawn starts a process that ends with the cluster, at the latest.
func (c *cluster) spawn(name string, cmd *exec.Cmd) *program.Process {
	p, err := program.StartWith(c.dir, name, cmd)
	require.NoError(c, err)
	c.root.Cleanup(func() { require.NoError(c.root, p.End(context.Background(), syscall.SIGKILL)) })
	return p
}

func (c *cluster) stop(p *program.Process) {
	ctx, cancel := context.WithTimeout(c.Context(), e2e.Timeout)
	defer cancel()
	require.NoError(c, p.End(ctx, syscall.SIGTERM))
}

func (c *cluster) start(s *scheduler) {
	s.Process = c.spawn(s.name, exec.Command(s.perigee, "scheduler", "--config", c.path(s.name+".yaml")))
	c.await(isReady(s.url()))
}

func isReady(url string) string { return "curl -sSf --cacert trusted.pem " + url + "/readyz" }

func (c *cluster) startAll() {
	for _, s := range c.schedulers {
		c.start(s)
	}
}

func (c *cluster) stopAll() {
	for _, s := range c.schedulers {
		c.stop(s.Process)
	}
}

// leader returns the scheduler that leads, and standbys the others.
func (c *cluster) leader() *scheduler {
	url := c.await(`perigee scheduler list | awk '$2 == "leader" {print $1}' | grep .`)
	i := slices.IndexFunc(c.schedulers, func(s *scheduler) bool { return s.url() == url })
	require.NotEqual(c, -1, i, url)
	return c.schedulers[i]
}

func (c *cluster) standbys() []*scheduler {
	leader := c.leader()
	return slices.DeleteFunc(slices.Clone(c.schedulers), func(s *scheduler) bool { return s == leader })
}

func (c *cluster) restartHAProxy() {
	if c.haproxy != nil {
		c.stop(c.haproxy)
	}
	block := regexp.MustCompile("(?s)```haproxy\n(.*?)```").FindStringSubmatch(c.manual())
	require.NotNil(c, block)
	pairs := []string{"/etc/perigee/ca.pem", c.path("trusted.pem"), "bind :7300", "bind " + c.address}
	for i := range manualSchedulers {
		s := c.schedulers[i%len(c.schedulers)]
		pairs = append(pairs, fmt.Sprintf("scheduler-%d.example.com:7300", i+1), s.api.Address)
	}
	c.write("haproxy.cfg", strings.NewReplacer(pairs...).Replace(block[1]))
	cmd := exec.Command(testenv.Program(c, "haproxy"), "-n", "500", "-f", c.path("haproxy.cfg"))
	c.haproxy = c.spawn("haproxy", cmd)
	c.await(isReady("https://" + c.address))
}
