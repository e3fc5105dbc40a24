package config

import (
	"fmt"
	"net/netip"
	"net/url"
	"path"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
)

// Marathon configures the read-only compatibility API for load balancers and monitoring that follow Marathon.
type Marathon struct {
	Enabled bool          `yaml:"enabled" default:"false" help:"Whether to serve Marathon's list of apps and its event stream, at /marathon. See docs/migrating/marathon-api.md."`
	Apps    string        `yaml:"apps" unset:"any job may be any app; required if access.mode is token" help:"Whose jobs may appear as which apps, as ID=team/stage, separated by commas: /billing=payments/prod,/shop=shop/prod. An ID includes the apps below it and may contain *. The first match counts. Labels that route traffic reach Mesos and Docker only if the job owns its app."`
	Merge   MarathonMerge `yaml:"merge"`
	DNS     MarathonDNS   `yaml:"dns"`
}

// MarathonDNS configures the names under which the DNS server has the apps. They are those of Mesos-DNS.
type MarathonDNS struct {
	Framework string `yaml:"framework" default:"marathon" help:"Marathon's framework name, as Mesos-DNS writes it in web.marathon.mesos. With marathon.enabled and dns.listen, the DNS server answers such names. See docs/migrating/mesos-tools.md."`
	Domain    string `yaml:"domain" default:"mesos" help:"Domain of Mesos-DNS."`
	Fallback  string `yaml:"fallback" unset:"none, other names do not exist" help:"Addresses of Mesos-DNS, as IP:PORT, separated by commas. It gets the queries for Marathon's names that are not those of a listed app, such as pods and marathon.mesos itself."`
}

// MarathonMerge configures the old Marathon, whose apps are listed along with Perigee's.
type MarathonMerge struct {
	URL       string `yaml:"url" secret:"true" unset:"none, only Perigee's jobs are listed" help:"URL of the Marathon whose apps are listed too, perhaps with a user and password; or the URLs of its servers, separated by commas."`
	TokenFile string `yaml:"token_file" unset:"none" help:"File with a token of DC/OS for that Marathon. It is read for each request."`
	CA        string `yaml:"ca" unset:"the system's" help:"PEM file with the certificate authorities that may sign that Marathon's certificate."`
}

// Owners returns a function that gives the team/stage that owns an app, or "" if none does. Only the configuration
// decides that: any deployer can put an app's ID in a label. It returns nil if Apps is unset. The settings must be
// valid.
func (m Marathon) Owners() func(id string) string {
	var patterns, stages []string
	for _, entry := range strict.Split(m.Apps) {
		pattern, stage, _ := parseAppEntry(entry)
		patterns, stages = append(patterns, pattern), append(stages, stage)
	}
	if len(patterns) == 0 {
		return nil
	}
	return func(id string) string {
		for i, pattern := range patterns {
			if includesApp(pattern, id) {
				return stages[i]
			}
		}
		return ""
	}
}

// includesApp reports whether a pattern matches an app or one of the groups that contain it.
func includesApp(pattern, id string) bool {
	for ; id != ""; id = id[:max(strings.LastIndexByte(id, '/'), 0)] {
		if ok, _ := path.Match(pattern, id); ok {
			return true
		}
	}
	return pattern == "/"
}

// parseAppEntry parses one entry of Marathon.Apps.
func parseAppEntry(entry string) (pattern, stage string, err error) {
	pattern, stage, _ = strings.Cut(entry, "=")
	pattern, stage = strings.TrimSpace(pattern), strings.TrimSpace(stage)
	_, patternErr := path.Match(pattern, "")
	if _, _, _, err := api.ParseJobKey(stage + "/name"); err != nil || patternErr != nil || !path.IsAbs(pattern) {
		return "", "", fmt.Errorf("%q is not an app with its team and stage: write it as /billing=payments/prod", entry)
	}
	return path.Clean(pattern), stage, nil
}

func (c *checker) checkMarathon(s *Server) {
	m, entries := s.Marathon, strict.Split(s.Marathon.Apps)
	for _, entry := range entries {
		_, _, err := parseAppEntry(entry)
		c.require(err == nil, "marathon.apps", "%v", err)
	}
	c.require(!m.Enabled || s.Access.Mode != "token" || len(entries) > 0, "marathon.apps",
		"must be set, so that no team can take over the app of another: write it as /shop=shop/prod")
	for _, server := range strict.Split(m.Merge.URL) {
		u, err := url.Parse(server)
		c.require(err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != "" && u.RawQuery == "",
			"marathon.merge.url", "is not a URL: write it as http://marathon.example.com:8080") // may have a password
	}
	for _, name := range [][2]string{{"framework", m.DNS.Framework}, {"domain", m.DNS.Domain}} {
		c.require(domainName().MatchString(name[1]), "marathon.dns."+name[0],
			"%q is not a DNS name in lower case", name[1])
	}
	for _, server := range strict.Split(m.DNS.Fallback) {
		_, err := netip.ParseAddrPort(server)
		c.require(err == nil, "marathon.dns.fallback", "%q is not an address: write it as 10.0.0.2:53", server)
	}
	c.require(m.DNS.Fallback == "" || m.Enabled && s.DNS.Listen != "", "marathon.dns.fallback",
		"needs marathon.enabled and dns.listen")
	c.require(m.Enabled || m.Merge.URL == "", "marathon.enabled", "must be true: marathon.merge.url needs it")
	c.require(m.Merge.URL != "" || m.Merge == MarathonMerge{}, "marathon.merge.url",
		"is missing: the other settings of marathon.merge need it")
}
