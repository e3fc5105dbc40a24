package mesostest

import (
	"cmp"
	"errors"
	"fmt"
	"os"
)

// These log lines show a master's state regardless of its TLS, credentials and ACLs.
const (
	loggedByLeader  = " agents from the registry ("
	loggedByStandby = "The newly elected leader is master@"
)

func (c *Cluster) addMaster(n int) error {
	m, err := c.newDaemon(fmt.Sprintf("master%d", n), c.programs.master, "127.0.0.1")
	if err != nil {
		return err
	}
	m.setFlags("--allocation_interval=200ms")
	if c.opts.ZooKeeper != "" {
		m.setFlags("--zk="+c.opts.ZooKeeper, fmt.Sprintf("--quorum=%d", c.opts.Masters/2+1))
	}
	if file := c.opts.Credentials; file != "" {
		m.setFlags("--credentials="+file, "--authenticate_http_readonly=true", "--authenticate_http_readwrite=true",
			"--authenticate_frameworks=true", "--authenticate_http_frameworks=true",
			"--http_framework_authenticators=basic")
	}
	m.setFlags(c.opts.MasterFlags...)
	c.masters = append(c.masters, m)
	return nil
}

// Master returns host:port of the leading master, or of the first one while none leads.
func (c *Cluster) Master() string {
	if m := c.leader(); m != nil {
		return m.address
	}
	return c.masters[0].address
}

// MasterPID returns the process ID of the master whose address Master returns.
func (c *Cluster) MasterPID() int { return cmp.Or(c.leader(), c.masters[0]).process.Pid }

// Standby returns host:port of a master that does not lead, or "" if there is only one.
func (c *Cluster) Standby() string {
	leader := c.Master()
	for _, m := range c.masters {
		if m.address != leader {
			return m.address
		}
	}
	return ""
}

// leader returns nil if no master leads. A master that loses its leadership exits.
func (c *Cluster) leader() *daemon {
	for _, m := range c.masters {
		if m.isRunning() && m.hasLogged(loggedByLeader) {
			return m
		}
	}
	return nil
}

// SignalMaster sends a signal to all masters, such as SIGSTOP.
func (c *Cluster) SignalMaster(signal os.Signal) error {
	var errs []error
	for _, m := range c.masters {
		errs = append(errs, m.process.Signal(signal))
	}
	return errors.Join(errs...)
}

// KillMaster kills all masters with SIGKILL.
func (c *Cluster) KillMaster() error {
	var errs []error
	for _, m := range c.masters {
		errs = append(errs, m.kill())
	}
	return errors.Join(errs...)
}

// StartMaster starts the masters that do not run, with their addresses and work directories, and waits until one leads.
// It does not wait for agents to reregister.
func (c *Cluster) StartMaster() error {
	for _, m := range c.masters {
		if err := m.start(); err != nil {
			return err
		}
	}
	for _, m := range c.masters {
		err := m.await("know the leader", func() bool {
			leader := c.leader()
			return leader == m || leader != nil && m.hasLogged(loggedByStandby)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// RestartMaster is KillMaster followed by StartMaster.
func (c *Cluster) RestartMaster() error {
	if err := c.KillMaster(); err != nil {
		return err
	}
	return c.StartMaster()
}
