package doctor

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/mesos"
)

const (
	// mastersTimeout limits the discovery of masters, and masterTimeout each request to one.
	mastersTimeout, masterTimeout = 15 * time.Second, 5 * time.Second
)

// checkMasters checks all Mesos masters.
func (d *doctor) checkMasters(ctx context.Context) []Finding {
	o, err := daemon.MesosOptions(d.Config)
	if err != nil {
		return []Finding{failed("correct mesos.ca; the scheduler's user must be able to read it", "%v", err)}
	}
	var findings []Finding
	if servers, ok := strings.CutPrefix(o.Master, "zk://"); ok {
		servers, _, _ = strings.Cut(servers[strings.LastIndexByte(servers, '@')+1:], "/")
		findings = checkEnsemble(strings.Split(servers, ","), "mesos.master", o.ZooKeeperTLS)
		if worstStatus(findings) == Failed {
			return findings
		}
	}
	o.Logger, o.CallTimeout = d.log, masterTimeout
	d.user = o.Framework.User
	driver := mesos.New(o)
	ctx, cancel := context.WithTimeout(ctx, mastersTimeout)
	defer cancel()
	found, err := driver.Masters(ctx)
	if err != nil {
		return append(findings,
			failed("correct mesos.master: its path must be that of --zk of the masters, and its credentials must fit",
				"%v", err))
	}
	for _, m := range found {
		if m.Version != "" {
			d.reachedMasters = append(d.reachedMasters, m)
		}
		if m.Err == nil {
			d.leader = m.Leader
		}
	}
	if len(found) == 0 {
		return append(findings, failed("start mesos-master with --zk and the same path",
			"no Mesos master stands for election at the path of mesos.master"))
	}
	for _, m := range found {
		// A standby master redirects to the leader's name, but ZooKeeper gives schedulers its address.
		redirectsToUnknownName := m.Version != "" && errors.As(m.Err, new(*net.DNSError))
		if redirectsToUnknownName && d.leader != "" && strings.HasPrefix(o.Master, "zk://") {
			continue
		}
		switch {
		case m.Err != nil && d.leader == "":
			findings = append(findings, failed(d.masterAdvice(m.Err), "%s: %s", m.Address, rootCause(m.Err)))
		case m.Err != nil:
			findings = append(findings, warning(d.masterAdvice(m.Err), "%s: %s; the other masters are reachable",
				m.Address, rootCause(m.Err)))
		case isOlderThan(m.Version, 1, 4):
			findings = append(findings,
				failed("upgrade Mesos", "%s has version %s, and Perigee needs Mesos 1.5 or later",
					m.Address, m.Version))
		case isOlderThan(m.Version, 1, 5):
			findings = append(findings, warning("upgrade Mesos", "%s has version %s, and Perigee supports Mesos 1.5 "+
				"or later: tasks that cannot start have neither logs nor a detailed reason", m.Address, m.Version))
		}
	}
	if worstStatus(findings) == Failed {
		return findings
	}
	d.driver, d.mesosOptions = driver, o
	i := slices.IndexFunc(d.reachedMasters, func(m mesos.Master) bool { return m.Err == nil })
	return append(findings,
		passed("%s leads, version %s%s", d.leader, d.reachedMasters[i].Version, masterCountSuffix(len(found))))
}

func masterCountSuffix(masters int) string {
	if masters == 1 {
		return ""
	}
	return fmt.Sprintf(", one of %d masters", masters)
}

// masterAdvice returns advice for a master that cannot be reached.
func (d *doctor) masterAdvice(err error) string {
	var (
		authority x509.UnknownAuthorityError
		invalid   x509.CertificateInvalidError
		name      *net.DNSError
	)
	text := err.Error()
	switch {
	case errors.Is(err, http.ErrSchemeMismatch):
		return "set mesos.tls to false: this master does not use TLS"
	case errors.As(err, &authority):
		return "set mesos.ca to the certificate of the CA that signed the masters' and agents' certificates"
	case errors.As(err, &invalid):
		return "install a valid certificate on the master, and check this machine's clock"
	case strings.Contains(text, "the certificate is for"):
		return "write mesos.master with a name that the certificate has"
	case errors.As(err, &name):
		return "correct mesos.master, or add the name to DNS"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "start the master, or correct mesos.master; its port is 5050 by default"
	case isTimeout(err):
		return "let this machine reach the master through the firewall, or correct mesos.master"
	case !d.Config.Mesos.TLS &&
		(strings.Contains(text, "EOF") || strings.Contains(text, "reset") || strings.Contains(text, "400 Bad Request")):
		return "if the masters use TLS, set mesos.tls to true; otherwise correct mesos.master"
	}
	return "correct mesos.master"
}
