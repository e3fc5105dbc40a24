package operations

import (
	"context"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
	"github.com/perigee-sched/perigee/internal/testsupport/tlstest"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// realCluster resembles a production Mesos cluster: three masters that elect their leader in ZooKeeper,
// credentials, TLS with certificates for unresolvable host names, and agents that run as root, while the
// scheduler does not.
type realCluster struct {
	*testing.T
	ctx         context.Context
	dir         string
	user        syscall.Credential // of the scheduler
	zookeeper   string
	api         string             // host:port
	authorities *tlstest.Authority // CA of the API's certificate
	manual      *strings.Replacer  // replaces hosts and paths in the manual
}

// nonRootUser is a user that exists on every Linux, and is not the default user for tasks.
const nonRootUser = "daemon"

func startRealCluster(t *testing.T) *realCluster {
	t.Helper()
	if mesostest.Enabled() {
		if err := e2e.CheckMesosTLS(t); err != nil {
			t.Skipf("the quickstart's cluster has TLS, but %v", err)
		}
	}
	if os.Geteuid() != 0 {
		t.Skip("only root can run agents and a scheduler as different users")
	}
	ctx, cancel := context.WithTimeout(context.Background(), e2e.TestTimeout)
	t.Cleanup(cancel)
	dir, err := os.MkdirTemp(e2e.Built.Dir, "real")
	require.NoError(t, err)
	require.NoError(t, os.Chmod(dir, 0o755))
	zookeeper, err := zktest.Start(filepath.Join(dir, "zookeeper"), zktest.Options{})
	testenv.Require(t, err)
	t.Cleanup(zookeeper.Close)
	address := testport.Address(t)
	c := &realCluster{T: t, ctx: ctx, dir: dir, zookeeper: zookeeper.Address, api: address}

	for _, d := range []string{"etc", "lib", "mesos-certificates"} {
		require.NoError(t, os.Mkdir(filepath.Join(dir, d), 0o755))
	}
	c.authorities = tlstest.NewAuthority(t, dir)
	c.authorities.Issue(filepath.Join(dir, "etc/cert.pem"), filepath.Join(dir, "etc/key.pem"))
	mesos := tlstest.NewAuthority(t, filepath.Join(dir, "mesos-certificates"))
	cert, key := filepath.Join(dir, "mesos-certificates/cert.pem"), filepath.Join(dir, "mesos-certificates/key.pem")
	mesos.IssueMesos(cert, key, "*.mesos.test")
	require.NoError(t, os.Rename(mesos.File, filepath.Join(dir, "etc/mesos-ca.pem")))
	credentials := filepath.Join(dir, "credentials.json")
	require.NoError(t,
		os.WriteFile(credentials,
			[]byte(`{"credentials": [{"principal": "perigee", "secret": "correct horse battery staple"}]}`), 0o600))

	// The agents trust the CA of the API's certificate, as docs/operators/access.md requires.
	e2e.StartCluster(t, filepath.Base(dir), mesostest.Options{Dir: filepath.Join(dir, "mesos"), Agents: e2e.Agents(2),
		Masters: 3, ZooKeeper: "zk://" + zookeeper.Address + "/mesos", Domain: "mesos.test",
		Credentials: credentials, TLS: &mesostest.TLS{Cert: cert, Key: key}, TrustedCAs: c.authorities.File})

	u, err := user.Lookup(nonRootUser)
	require.NoError(t, err)
	uid, err := strconv.ParseUint(u.Uid, 10, 32)
	require.NoError(t, err)
	gid, err := strconv.ParseUint(u.Gid, 10, 32)
	require.NoError(t, err)
	c.user = syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	c.manual = strings.NewReplacer("z1:2181,z2:2181,z3:2181", c.zookeeper, "/etc/perigee/", dir+"/etc/",
		"10.0.0.5:7300", c.api,
		"perigee.example.com:7300", c.api, "/var/lib/perigee", dir+"/lib")
	return c
}

func (c *realCluster) start(name string, cmd *exec.Cmd) *program.Process {
	c.Helper()
	p, err := program.StartWith(e2e.Built.Dir, filepath.Base(c.dir)+"-"+name, cmd)
	require.NoError(c, err)
	c.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), e2e.Timeout)
		defer cancel()
		require.NoError(c, p.End(ctx, syscall.SIGTERM))
	})
	return p
}

// scheduler starts a scheduler with a configuration, as a normal user.
func (c *realCluster) scheduler(name, configuration string) *program.Process {
	c.Helper()
	file := filepath.Join(c.dir, "etc", name+".yaml")
	require.NoError(c, os.WriteFile(file, []byte(configuration), 0o600))
	for _, d := range []string{"etc", "lib"} {
		require.NoError(c, filepath.WalkDir(filepath.Join(c.dir, d), func(path string, _ fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			return os.Chown(path, int(c.user.Uid), int(c.user.Gid))
		}))
	}
	// Do not leave artifacts in this machine's default cache.
	cmd := exec.Command(e2e.Built.Perigee, "scheduler", "--config", file,
		"--executor-cache-dir", filepath.Join(c.dir, "cache"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &c.user}
	return c.start(name, cmd)
}

// The quickstart works word for word: its files, its commands in order, a first deploy, a rolling deploy and logs.
func TestQuickstart_OnARealCluster(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../docs/operators/quickstart.md")
	require.NoError(t, err)
	files, commands := map[string]string{}, []string{}
	for _, f := range e2e.NamedFile.FindAllStringSubmatch(string(text), -1) {
		files[f[1]] = f[2]
	}
	for _, m := range e2e.ShownCommand.FindAllStringSubmatch(string(text), -1) {
		commands = append(commands, m[1])
	}
	require.Len(t, files, 2)
	require.Len(t, commands, 3)

	c := startRealCluster(t)
	configuration := c.manual.Replace(files["/etc/perigee/perigee.yaml"])
	s := c.scheduler("perigee", configuration)
	line, err := s.Stderr.Await(c.ctx, "there is no token yet")
	require.NoError(t, err)
	code := e2e.InitCode.FindStringSubmatch(line)
	require.NotNil(t, code, line)
	require.NoError(t, e2e.AwaitSchedulerReady(c.ctx, "https://"+c.api, client.WithAuthorities(c.authorities.Pool)))

	work := t.TempDir()
	run := func(line string) string {
		cmd := exec.CommandContext(c.ctx, "sh", "-c", line)
		cmd.Dir = work
		cmd.Env = append(program.Environment("https://"+c.api),
			"PATH="+filepath.Dir(e2e.Built.Perigee)+":"+os.Getenv("PATH"), "XDG_CONFIG_HOME="+work,
			"PERIGEE_CA="+c.authorities.File, "PERIGEE_CONFIG="+filepath.Join(c.dir, "etc/perigee.yaml"),
			"PERIGEE_INIT_CODE="+code[1])
		output, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s\n%s", line, output)
		return string(output)
	}
	deploy := func(from, to string) string {
		require.Contains(t, files["hello.yaml"], from)
		require.NoError(t, os.WriteFile(filepath.Join(work, "hello.yaml"),
			[]byte(strings.Replace(files["hello.yaml"], from, to, 1)), 0o644))
		return run(commands[1])
	}
	run(commands[0])
	require.Contains(t, deploy("", ""), "succeeded: 2 of 2 instances ready")
	require.Contains(t, run(commands[2]), "hello from agent")
	require.Contains(t, deploy("hello from", "hello again from"), "succeeded: 2 of 2 instances ready")
	require.Contains(t, run(commands[2]), "hello again from agent")

	// With a wrong secret, the scheduler's error says what is wrong and where.
	corrupter := strings.NewReplacer("battery staple", "batteries", c.api, "127.0.0.1:0", "file://"+c.dir+"/lib",
		"file://"+c.dir+"/lib/other")
	stranger := c.scheduler("stranger", corrupter.Replace(configuration))
	_, err = stranger.Stderr.Await(c.ctx, "correct them, or the master's --credentials")
	require.NoError(t, err)
}
