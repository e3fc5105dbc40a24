package testenv

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// ServersFile lists the servers that the tests of a directory use, so that scripts/deps can download only those.
// The tests of a directory without one may use any server.
const ServersFile = "servers.txt"

// server is something that scripts/deps downloads.
type server struct {
	name  string        // in scripts/deps and ServersFile
	tier  testtier.Tier // the lowest that may use it
	parts []string      // of the names of its programs and files, besides its own name
}

var servers = []server{
	{"zookeeper", testtier.Test, []string{"java", "/jvm/"}},
	{"haproxy", testtier.Test, nil},

	{"chromium", testtier.Integration, nil},
	{"compose", testtier.Integration, nil}, // before docker, because its program is docker-compose
	{"cosign", testtier.Integration, nil},
	{"dnsmasq", testtier.Integration, nil},
	{"docker", testtier.Integration, []string{"busybox", "iptables", "xtables"}},
	{"etcd", testtier.Integration, nil},
	{"gitea", testtier.Integration, nil},
	{"minio", testtier.Integration, nil},
	{"minisign", testtier.Integration, nil},
	{"nginx", testtier.Integration, nil},
	{"postgresql", testtier.Integration, []string{"psql", "pgbouncer"}},
	{"prometheus", testtier.Integration, []string{"promtool"}},
	{"python-modules", testtier.Integration, []string{"/dist-packages/"}},
	{"python39", testtier.Integration, nil},
	{"skopeo", testtier.Integration, []string{"/etc/containers/"}},
	{"traefik", testtier.Integration, nil},
	{"unbound", testtier.Integration, nil},
	{"vault", testtier.Integration, nil},
}

// provides reports whether a program or file belongs to the server.
func (s server) provides(path string) bool {
	isInPath := func(part string) bool { return strings.Contains(path, part) }
	return isInPath(s.name) || slices.ContainsFunc(s.parts, isInPath)
}

// declared is read at the start, because tests change their directory.
var declared, errDeclared = os.ReadFile(ServersFile)

// CheckServer returns an error if these tests may not use the server that provides a program or file. The result does
// not depend on what happens to be installed, so a full cache hides no server that a tier or a directory lacks.
func CheckServer(path string) error {
	i := slices.IndexFunc(servers, func(s server) bool { return s.provides(path) })
	if i < 0 {
		return nil
	}
	s := servers[i]
	if err := testtier.Excludes(s.tier); err != nil {
		return err
	}
	switch {
	case errors.Is(errDeclared, fs.ErrNotExist):
		return nil
	case errDeclared != nil:
		return errDeclared
	case !slices.Contains(strings.Fields(string(declared)), s.name):
		return fmt.Errorf("the test uses %s: add %s to the %s of its directory", path, s.name, ServersFile)
	}
	return nil
}
