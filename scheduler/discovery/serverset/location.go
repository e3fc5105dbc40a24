package serverset

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// location identifies a ServerSet by ensemble and path.
type location struct {
	servers string // servers of the ensemble; "" is the configured one
	path    string
}

// locator determines where jobs are announced.
type locator struct {
	home     string // servers of the configured ensemble; may be empty
	base     string // prefix for paths without servers, without a trailing slash
	template string // path for services that do not specify one
	reserved []location
}

// newLocator parses the configuration. reserved lists locations with other data, as zk://host:2181/path. Nothing is
// announced there.
func newLocator(url, template string, reserved []string) (*locator, error) {
	p := &locator{template: template}
	if url != "" {
		loc, err := parseLocation(url)
		if err != nil {
			return nil, err
		}
		p.home, p.base = loc.servers, strings.TrimSuffix(loc.path, "/")
	}
	for _, t := range append(reserved, "zk:///zookeeper", "zk://"+root) {
		loc, err := parseLocation(t)
		if err != nil {
			return nil, err
		}
		p.reserved = append(p.reserved, loc)
	}
	return p, nil
}

// parseLocation parses zk://host:2181,host:2181/path. It sorts the servers, so that their order does not
// matter.
func parseLocation(url string) (location, error) {
	rest, ok := strings.CutPrefix(url, "zk://")
	hosts, path, _ := strings.Cut(rest, "/")
	if !ok {
		return location{}, fmt.Errorf("%q is not written as zk://host:2181,host:2181/path", url)
	}
	var servers []string
	for h := range strings.SplitSeq(hosts[strings.LastIndexByte(hosts, '@')+1:], ",") {
		h = strings.ToLower(strings.TrimSpace(h))
		if _, _, err := net.SplitHostPort(h); err != nil && h != "" {
			h = net.JoinHostPort(strings.Trim(h, "[]"), "2181")
		}
		servers = append(servers, h)
	}
	slices.Sort(servers)
	return location{strings.Join(slices.Compact(servers), ","), "/" + path}, nil
}

var errNoHome = errors.New("announce.serverset names no ZooKeeper, and the scheduler is configured with none: " +
	"write it as zk://host:2181/path, or set announce.zookeeper")

// locate returns where the instances of a spec are announced. ok is false if they are not announced.
func (p *locator) locate(s *api.Spec) (loc location, ok bool, err error) {
	if !s.IsAnnounced(p.template != "") {
		return location{}, false, nil
	}
	text := ""
	if s.Announce != nil {
		text = s.Announce.ServerSet
	}
	switch {
	case text == "":
		team, stage, name, err := api.ParseJobKey(s.Job)
		if err != nil {
			return location{}, false, err
		}
		text = strings.NewReplacer("{team}", team, "{stage}", stage, "{name}", name).Replace(p.template)
	case strings.HasPrefix(text, "zk://"):
		if loc, err = parseLocation(text); err != nil {
			return location{}, false, err
		}
		if loc.servers == p.home {
			loc.servers = ""
		}
		return loc, true, p.checkUnreserved(loc)
	}
	if p.home == "" {
		return location{}, false, errNoHome
	}
	loc = location{"", p.base + text}
	return loc, true, p.checkUnreserved(loc)
}

// checkUnreserved returns an error if a location is reserved for other data. It compares single servers, because the
// lists of an ensemble's servers may differ.
func (p *locator) checkUnreserved(loc location) error {
	servers := loc.servers
	if servers == "" {
		servers = p.home
	}
	for _, t := range p.reserved {
		if isWithin(loc.path, t.path) && (t.servers == "" || shareServer(servers, t.servers)) {
			return fmt.Errorf("%s is not for announcements: %s is reserved for other data", loc.path, t.path)
		}
	}
	return nil
}

// isWithin reports whether path equals other or is below it.
func isWithin(path, other string) bool {
	return path == other || strings.HasPrefix(path, strings.TrimSuffix(other, "/")+"/")
}

func shareServer(a, b string) bool {
	return slices.ContainsFunc(strings.Split(a, ","), func(s string) bool {
		return slices.Contains(strings.Split(b, ","), s)
	})
}
