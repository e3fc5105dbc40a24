package daemon

import (
	"net"
	"net/url"
	"os"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/auth/oidc"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

// executorKey returns a function for the key with which agents download the executor from schedulers, or
// nil if no key is needed. The key is derived from the cluster's secret, which is not known before the
// scheduler subscribes to Mesos.
func (p *process) executorKey(sum string) func() string {
	if !p.Config.Access.RequiresToken() || !p.Config.Executor.IsSelfHosted() {
		return nil
	}
	return func() string { return httpapi.ExecutorKey(p.engine.View(), sum) }
}

// limits returns the rate limits of the API.
func (p *process) limits() httpapi.Limits {
	c := p.Config.Limits
	return httpapi.Limits{Requests: c.Requests, Anonymous: c.Strangers, Failures: c.Failures, Now: p.Now}
}

// hosts returns the names of this scheduler that no website can have.
func (p *process) hosts() []string {
	listen, _, _ := net.SplitHostPort(p.Config.API.Listen) // already validated
	hosts := append(p.Config.Access.HostNames(), listen)
	for _, address := range []string{p.url, p.siteURL()} {
		if u, err := url.Parse(address); err == nil {
			hosts = append(hosts, u.Hostname())
		}
	}
	if name, err := os.Hostname(); err == nil {
		hosts = append(hosts, name)
	}
	return hosts
}

// access returns the access control of the API, or nil if everybody may do everything.
func (p *process) access() *httpapi.Access {
	c := p.Config.Access
	if !c.RequiresToken() {
		return nil
	}
	proxies, _ := c.ProxyNetworks() // already validated
	a := &httpapi.Access{Reads: c.Reads, Proxies: proxies, InitCodeKnown: c.InitCode != ""}
	if c.OIDC.Issuer != "" {
		rules, _ := access.ParseRules(c.OIDC.Grants)   // already validated
		params, _ := url.ParseQuery(c.OIDC.AuthParams) // already validated
		p.oidc = oidc.New(oidc.Options{Issuer: c.OIDC.Issuer, Audience: c.OIDC.Audience, UserClaim: c.OIDC.UserClaim,
			Claim: c.OIDC.Claim, TeamClaim: c.OIDC.TeamClaim, Rules: rules, Now: p.Now,
			UserInfo: c.OIDC.UserInfo, Scopes: c.OIDC.ScopeList(), AuthParams: params,
			CLIClientID: c.OIDC.CLIClientID, Logger: p.Log.With("part", "oidc")})
		a.OIDC = p.oidc
	}
	if c.OIDC.CLIClientID != "" {
		a.CLIClient = &api.LoginOIDC{Issuer: c.OIDC.Issuer, ClientID: c.OIDC.CLIClientID,
			ClientSecret: c.OIDC.CLIClientSecret, RedirectURL: c.OIDC.CLIRedirectURL,
			Scope: strings.Join(c.OIDC.ScopeList(), " "), UserInfo: c.OIDC.UserInfo}
	}
	return a
}
