package config

import (
	"net/url"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// derive fills in the unset settings that follow from others, which must be valid.
func (l *loader) derive() {
	s := l.server
	follow := func(path string, setting *string, source, value string) {
		if *setting == "" {
			*setting = value
			l.origins.Of[path] = "follows from " + source
		}
	}
	if common := strings.TrimRight(s.API.ClusterURL, "/"); common != "" {
		follow("executor.url", &s.Executor.URL, "api.cluster_url", common+api.ExecutorPath)
		follow("identity.api_url", &s.Identity.APIURL, "api.cluster_url", common)
		if s.Secrets.Key != "" {
			follow("identity.issuer", &s.Identity.Issuer, "api.cluster_url", common)
		}
	}
	if s.Journal.Credentials != "" && s.announcesInJournalEnsemble() {
		follow("announce.credentials", &s.Announce.Credentials, "journal.credentials", s.Journal.Credentials)
	}
}

// announcesInJournalEnsemble reports whether only the journal's servers would get the credentials of ServerSets.
// ZooKeeper's clients send their password as it is.
func (s *Server) announcesInJournalEnsemble() bool {
	journalServers, _, _ := s.Journal.ZooKeeper()
	servers, _, ok := Journal{URL: s.Announce.ZooKeeper}.ZooKeeper()
	isOther := func(server string) bool { return !slices.Contains(journalServers, server) }
	return ok && !slices.ContainsFunc(servers, isOther)
}

// checkAPIURLs checks the URLs under which the API is served.
func (c *checker) checkAPIURLs(a API) {
	c.checkAPIURL("api.cluster_url", a.ClusterURL)
	c.checkAPIURL("api.public_url", a.PublicURL)
	hasBoth := a.ClusterURL != "" && a.PublicURL != ""
	c.require(!hasBoth || pathOf(a.ClusterURL) == pathOf(a.PublicURL), "api.public_url",
		"%q must have the same path as api.cluster_url, %q", a.PublicURL, a.ClusterURL)
	c.require(!strings.Contains(a.ClusterURL, "@"), "api.cluster_url", "must have no user or password")
	c.require(a.TLS.Cert == "" || !strings.HasPrefix(a.ClusterURL, "http://"), "api.cluster_url",
		"%q must begin with https://, because api.tls.cert is set", a.ClusterURL)
	c.checkEnum("api.plain_http", a.PlainHTTP, PlainHTTPAllow, PlainHTTPFirstJob, "")
}

func (c *checker) checkAPIURL(setting, text string) {
	c.checkURL(setting, text)
	if u, err := url.Parse(text); err == nil {
		c.require(!reservedPath().MatchString(u.Path), setting,
			"%q has a path that begins with /ui or /v1, which are Perigee's own: choose another", text)
		c.require(u.RawQuery == "" && u.Fragment == "", setting, "%q must end with its path", text)
	}
}

// pathOf returns the path of a URL without a final slash, or "" if the URL is invalid.
func pathOf(text string) string {
	u, err := url.Parse(text)
	if err != nil {
		return ""
	}
	return strings.TrimRight(u.EscapedPath(), "/")
}
