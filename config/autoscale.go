package config

import (
	"net/url"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
)

// Autoscale configures the autoscaling of services.
type Autoscale struct {
	Interval   api.Duration `yaml:"interval" default:"15s" help:"How often each autoscaled service is evaluated. Its CPU usage changes only as often as mesos.usage_interval."`
	Prometheus Prometheus   `yaml:"prometheus"`
}

// Prometheus configures the server that runs the queries of autoscaled services.
type Prometheus struct {
	URL       string `yaml:"url" secret:"password" unset:"none, services scale only by CPU" help:"URL of Prometheus, or of a server with its query API, perhaps with a user, a password and parameters: http://prometheus:9090. See docs/users/autoscaling.md."`
	Teams     string `yaml:"teams" unset:"all teams; required if access.mode is token" help:"Teams whose services may query it, separated by commas, or * for all. Their deployers can read any of its series."`
	Tenant    string `yaml:"tenant" unset:"none" help:"Tenant of Mimir or Cortex, sent as the header X-Scope-OrgID."`
	TokenFile string `yaml:"token_file" unset:"none" help:"File with a bearer token for it. It is read for each query."`
	CA        string `yaml:"ca" unset:"the system's" help:"PEM file with the certificate authorities that may sign its certificate."`
}

// AllowedTeams returns the teams that may query Prometheus, or "*"; nil if there is none.
func (p Prometheus) AllowedTeams() []string {
	if p.URL != "" && p.Teams == "" {
		return []string{"*"}
	}
	return strict.Split(p.Teams)
}

func (c *checker) checkAutoscale(s *Server) {
	c.checkDuration("autoscale.interval", s.Autoscale.Interval, 100*time.Millisecond)
	p := s.Autoscale.Prometheus
	if p.URL == "" {
		c.require(p == Prometheus{}, "autoscale.prometheus.url",
			"is missing: the other settings of autoscale.prometheus need it")
		return
	}
	u, err := url.Parse(p.URL)
	c.require(err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != "",
		"autoscale.prometheus.url", "is not a URL: write it as http://prometheus:9090") // may have a password
	c.require(p.Teams != "" || !s.Access.RequiresToken(), "autoscale.prometheus.teams",
		"must be set, since a query can read the metrics of all teams: write it as shop,mail or *")
	for _, team := range strict.Split(p.Teams) {
		_, _, _, err := api.ParseJobKey(team + "/stage/name")
		c.require(err == nil || team == "*", "autoscale.prometheus.teams", "%q is not the name of a team", team)
	}
}
