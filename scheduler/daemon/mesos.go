package daemon

import (
	"fmt"
	"os"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/libprocess"
	"github.com/perigee-sched/perigee/scheduler/mesos"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

// openMesos prepares the options for connections to masters and agents.
func (p *process) openMesos() (err error) {
	p.mesos, err = MesosOptions(p.Config)
	if err != nil || p.mesos.TLS == nil {
		return err
	}
	if n := len(p.mesos.TLS.Authorities()); n > mesos.MaxAuthorities {
		p.Log.Warn("mesos.ca is too large to pass to executors, which use their machine's trust store instead; "+
			"list only the CAs that sign agents' certificates", "bytes", n, "most", mesos.MaxAuthorities)
	}
	return nil
}

// MesosOptions returns the Mesos options of a configuration: address, credentials and framework.
func MesosOptions(c *config.Server) (mesos.Options, error) {
	secure, err := mesosTLS(c.Mesos)
	return mesos.Options{
		Master: c.Mesos.Master, ZooKeeperTLS: zookeeper.TLS(c.Mesos.ZooKeeperTLS),
		Framework: mesos.FrameworkOptions{
			Name:            c.Mesos.FrameworkName,
			User:            usersOf(c).executors,
			Role:            c.Mesos.Role,
			FurtherRoles:    c.Mesos.FurtherRoles(),
			FailoverTimeout: c.Mesos.FailoverTimeout.Std(),
			GPUs:            c.Mesos.GPUs,
		},
		Credentials: mesos.Credentials{Principal: c.Mesos.Principal, Secret: c.Mesos.Secret}, TLS: secure,
		CNINetwork: c.Images.CNINetwork, MayRoute: routeCheck(c),
	}, err
}

// mesosTLS returns nil if TLS is off.
func mesosTLS(c config.Mesos) (*libprocess.TLS, error) {
	if !c.TLS {
		return nil, nil
	}
	var authorities []byte
	if c.CA != "" {
		var err error
		if authorities, err = os.ReadFile(c.CA); err != nil {
			return nil, fmt.Errorf("mesos.ca: %w", err)
		}
		if len(authorities) == 0 {
			return nil, fmt.Errorf("mesos.ca: %s: %w", c.CA, libprocess.ErrNoCertificate)
		}
	}
	out, err := libprocess.New(string(authorities))
	if err != nil {
		return nil, fmt.Errorf("mesos.ca: %s: %w", c.CA, err)
	}
	return out, nil
}
