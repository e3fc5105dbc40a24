package api

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/perigee-sched/perigee/api/strict"
)

// Announce is where the ready instances of a service are announced, in addition to its endpoints in the API.
type Announce struct {
	// ServerSet in ZooKeeper: zk://host:2181,host:2181/services/prod/checkout, or a path alone
	// below the ZooKeeper that the scheduler is configured with.
	ServerSet string `json:"serverset,omitempty" mask:"text"`
	// Name of the port that is the endpoint of each instance; by default the first one. The others
	// are additional endpoints, by name.
	Port string `json:"port,omitempty" mask:"none"`
	// Has no effect: an instance is always ready only once it is announced.
	Wait bool `json:"wait,omitempty"`
}

// IsAnnounced reports whether the instances of a spec have a ServerSet. byDefault is whether the scheduler announces
// services that name none.
func (s *Spec) IsAnnounced(byDefault bool) bool {
	return s.Kind == KindService && len(s.Ports) > 0 && (s.Announce != nil || byDefault)
}

// Metrics is where a task serves metrics in Prometheus's format.
type Metrics struct {
	Port string `json:"port" mask:"none"`           // name of one of the spec's ports
	Path string `json:"path,omitempty" mask:"text"` // path of the request; /metrics by default
}

// Balancer is a load balancer with which the instances of a service are registered, through the API
// that Singularity uses with Baragon. An instance is ready once the load balancer has confirmed it, and
// stops after its removal.
type Balancer struct {
	// ID of the service there; by default the job, as team-stage-name
	Service string   `json:"service,omitempty" mask:"none"`
	Groups  []string `json:"groups" mask:"none"` // groups of load balancers
	Path    string   `json:"path" mask:"none"`   // path prefix of the requests, such as /checkout
	// name of the port that gets requests; by default the first one
	Port string `json:"port,omitempty" mask:"none"`
	// Domains that the path belongs to; by default those of the groups.
	Domains []string `json:"domains,omitempty" mask:"none"`
	// Path prefixes in addition to path.
	Paths []string `json:"paths,omitempty" mask:"none"`
	// Template that the load balancer writes its configuration with; by default its own.
	Template string `json:"template,omitempty" mask:"none"`
	// Group of the service's instances in the template; by default "default". A template may treat
	// groups differently.
	UpstreamGroup string `json:"upstream_group,omitempty" mask:"none"`
	// Options for the load balancer's template, which Perigee does not interpret.
	Options map[string]any `json:"options,omitempty" mask:"json"`
	// How long the load balancer may take to confirm a change; 2m by default.
	Timeout Duration `json:"timeout,omitempty"`
}

// checkRouting checks the settings for ServerSets, load balancers and metrics.
func (p *problems) checkRouting(s Spec) {
	checkPort := func(at, name string, required bool) {
		switch {
		case name == "" && !required && len(s.Ports) == 0:
			p.add(at, nil, "needs a port: add one to ports")
		case name == "" && required:
			p.add(at, nil, "is missing: it names one of the ports")
		case name != "" && !slices.Contains(s.Ports, name):
			p.add(at, name, "%q is not one of the ports: %s", name, strings.Join(s.Ports, ", "))
		case s.PortMappings[cmp.Or(name, s.Ports[0])].Private:
			p.add(at, name, "port %s is private: name a port that other machines can reach", cmp.Or(name, s.Ports[0]))
		}
	}
	if a := s.Announce; a != nil {
		p.checkServerSet(a.ServerSet)
		checkPort("announce.port", a.Port, false)
	}
	if m := s.Metrics; m != nil {
		checkPort("metrics.port", m.Port, true)
		if m.Path != "" {
			p.checkURLPath("metrics.path", m.Path)
		}
	}
	if b := s.Balancer; b != nil {
		checkPort("balancer.port", b.Port, false)
		if len(b.Groups) == 0 {
			p.add("balancer.groups", nil, "is missing: it lists at least one group of load balancers")
		}
		p.checkCount("balancer.groups", len(b.Groups), 32)
		p.checkCount("balancer.domains", len(b.Domains), 100)
		p.checkCount("balancer.options", len(b.Options), 100)
		p.checkURLPath("balancer.path", b.Path)
		p.checkCount("balancer.paths", len(b.Paths), 100)
		for i, path := range b.Paths[:min(len(b.Paths), 100)] {
			p.checkURLPath(strict.Index("balancer.paths", i), path)
		}
		p.checkText("balancer.template", b.Template, 200)
		if strings.ContainsFunc(b.UpstreamGroup,
			func(r rune) bool { return r == '/' || r == '|' || unicode.IsSpace(r) }) {
			p.add("balancer.upstream_group", b.UpstreamGroup, "%q must not have spaces, / or |",
				strict.Shorten(b.UpstreamGroup))
		}
		p.checkText("balancer.upstream_group", b.UpstreamGroup, 100)
		p.checkDuration("balancer.timeout", b.Timeout, minDuration, hour)
	}
}

func (p *problems) checkServerSet(text string) {
	const at = "announce.serverset"
	if !p.checkRequired(at, text, 1024) {
		return
	}
	path := text
	if strings.HasPrefix(text, "zk://") {
		u, err := url.Parse(text)
		if err != nil || u.Host == "" || u.User != nil {
			p.add(at, text,
				"must be written as zk://host:2181,host:2181/path; credentials are a setting of the scheduler")
			return
		}
		path = u.Path
	}
	if !strings.HasPrefix(path, "/") || strings.HasSuffix(path, "/") || strings.Contains(path, "//") ||
		strings.Contains(path, "/../") || strings.Contains(path, "/./") {
		p.add(at, text, "must have a path such as /services/prod/checkout")
	}
	if strings.ContainsAny(path, "{}") {
		p.add(at, text, "must not have braces: write the path out, such as /services/prod/checkout")
	}
}
