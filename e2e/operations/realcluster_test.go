package operations

import (
	"context"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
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
	hasMesosTLS bool               // false if the installed Mesos was built without it
	authorities *tlstest.Authority // CA of the API's certificate
}

// nonRootUser is a user that exists on every Linux, and is not the default user for tasks.
const nonRootUser = "daemon"

// startRealCluster starts a cluster with the content of Mesos's --credentials.
func startRealCluster(t *testing.T, principals string) *realCluster {
	t.Helper()
	var noTLS error
	if mesostest.Enabled() {
		noTLS = e2e.CheckMesosTLS(t)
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
	c := &realCluster{T: t, ctx: ctx, dir: dir, zookeeper: zookeeper.Address}

	for _, d := range []string{"etc", "lib", "home", "mesos-certificates"} {
		require.NoError(t, os.Mkdir(filepath.Join(dir, d), 0o755))
	}
	c.authorities = tlstest.NewAuthority(t, filepath.Join(dir, "home"))
	c.authorities.IssueUntil(filepath.Join(dir, "home/cert.pem"), filepath.Join(dir, "home/key.pem"),
		time.Now().AddDate(1, 0, 0))
	mesos := tlstest.NewAuthority(t, filepath.Join(dir, "mesos-certificates"))
	cert, key := filepath.Join(dir, "mesos-certificates/cert.pem"), filepath.Join(dir, "mesos-certificates/key.pem")
	mesos.IssueMesos(cert, key, "*.mesos.test")
	require.NoError(t, os.Rename(mesos.File, filepath.Join(dir, "home/mesos-ca.pem")))
	credentials := filepath.Join(dir, "credentials.json")
	require.NoError(t, os.WriteFile(credentials, []byte(principals), 0o600))

	// The agents trust the CA of the API's certificate, as docs/operators/production.md requires.
	o := mesostest.Options{Dir: filepath.Join(dir, "mesos"), Agents: e2e.Agents(2), Masters: 3,
		ZooKeeper: "zk://" + zookeeper.Address + "/mesos", Credentials: credentials, TrustedCAs: c.authorities.File}
	t.Run("MesosTLS", func(t *testing.T) {
		if noTLS != nil {
			t.Skipf("the cluster runs without TLS: %v", noTLS)
		}
		o.Domain, o.TLS = "mesos.test", &mesostest.TLS{Cert: cert, Key: key}
	})
	c.hasMesosTLS = o.TLS != nil
	e2e.StartCluster(t, filepath.Base(dir), o)

	u, err := user.Lookup(nonRootUser)
	require.NoError(t, err)
	uid, err := strconv.ParseUint(u.Uid, 10, 32)
	require.NoError(t, err)
	gid, err := strconv.ParseUint(u.Gid, 10, 32)
	require.NoError(t, err)
	c.user = syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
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
