package config

import (
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/access"
)

// OIDC configures the OpenID Connect issuer whose JWTs are accepted in addition to tokens.
type OIDC struct {
	Issuer          string `yaml:"issuer" unset:"none" help:"URL of the OpenID Connect issuer whose JWTs are accepted, exactly as in their iss claim. The machine must trust its certificate, or SSL_CERT_FILE name its CA."`
	Audience        string `yaml:"audience" unset:"none" help:"Audience that JWTs must have: Perigee's client ID at the issuer. Required with access.oidc.issuer."`
	ClientID        string `yaml:"client_id" unset:"none, the web interface accepts tokens only" help:"Client ID with which users of the web interface sign in at the issuer. Its ID tokens must have access.oidc.audience, so the two are usually the same."`
	ClientSecret    string `yaml:"client_secret" secret:"true" unset:"none, a public client" help:"Secret of that client, the same on all schedulers. Set it in the file or the environment: other users of the machine can see flags."`
	CLIClientID     string `yaml:"cli_client_id" unset:"none, perigee login accepts tokens only" help:"ID of a public client with which perigee login signs users in at the issuer. JWTs with this audience are accepted, too."`
	CLIClientSecret string `yaml:"cli_client_secret" secret:"true" unset:"none" help:"Secret of that client, if the issuer requires one from native apps, as Google does. Everyone who reaches the API can read it."`
	CLIRedirectURL  string `yaml:"cli_redirect_url" unset:"http://127.0.0.1/callback" help:"Redirect URI of that client, on 127.0.0.1 or localhost. Without a port, perigee login picks a free one."`
	Scopes          string `yaml:"scopes" unset:"profile and email; if the issuer lists them, groups and, for perigee login, offline_access" help:"Scopes that both clients request besides openid, separated by commas."`
	AuthParams      string `yaml:"auth_params" unset:"none" help:"More parameters for the web interface's authorization requests: access_type=offline&prompt=consent."`
	UserInfo        bool   `yaml:"userinfo" default:"false" help:"Whether to read claims that ID tokens lack from the issuer's UserInfo endpoint."`
	UserClaim       string `yaml:"user_claim" default:"preferred_username" help:"Claim with the user's name; without it, the subject is shown."`
	Claim           string `yaml:"claim" default:"groups" help:"Claim that access.oidc.grants matches, a string or a list. Dots select nested claims: realm_access.roles."`
	TeamClaim       string `yaml:"team_claim" unset:"none" help:"Claim with the user's teams: they fill in {team} in grants whose VALUE has no {team} of its own."`
	Grants          string `yaml:"grants" unset:"none" help:"Roles granted by values of the claim, separated by semicolons: VALUE=ROLE:TEAM or VALUE=ROLE:TEAM:STAGE+STAGE. For example ops=admin:*; {team}-devs=deployer:{team}:devel+staging."`
}

// ScopeList returns Scopes including openid, or nil if the setting is unset.
func (o OIDC) ScopeList() []string {
	scopes := strings.Fields(strings.ReplaceAll(o.Scopes, ",", " "))
	switch {
	case len(scopes) == 0:
		return nil
	case slices.Contains(scopes, "openid"):
		return scopes
	}
	return append([]string{"openid"}, scopes...)
}

func (c *checker) checkOIDC(o OIDC) {
	u, err := url.Parse(o.Issuer)
	local := err == nil && u.Scheme == "http" && (u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback())
	c.require(o.Issuer == "" || err == nil && u.Hostname() != "" && u.RawQuery == "" && (u.Scheme == "https" || local),
		"access.oidc.issuer",
		"%q is not an issuer's URL: write it as https://host/path; http is allowed on loopback only", o.Issuer)
	c.require(o.Issuer == "" || o.Audience != "", "access.oidc.audience",
		"is required with access.oidc.issuer: without it, JWTs issued for other clients would be accepted")
	c.require(o.ClientID == "" || o.Issuer != "", "access.oidc.issuer",
		"is missing: access.oidc.client_id needs the issuer that knows it")
	c.require(o.CLIClientID == "" || o.Issuer != "", "access.oidc.issuer",
		"is missing: access.oidc.cli_client_id needs the issuer that knows it")
	c.require(o.ClientSecret == "" || o.ClientID != "", "access.oidc.client_id",
		"is missing: access.oidc.client_secret needs its client")
	c.require(o.CLIClientSecret+o.CLIRedirectURL == "" || o.CLIClientID != "", "access.oidc.cli_client_id",
		"is missing: access.oidc.cli_client_secret and access.oidc.cli_redirect_url need their client")
	c.require(o.CLIClientSecret == "" || o.CLIClientSecret != o.ClientSecret && o.CLIClientID != o.ClientID,
		"access.oidc.cli_client_secret", "is public: register another client than that of the web interface")
	_, err = access.ParseRedirectURL(o.CLIRedirectURL)
	c.require(err == nil, "access.oidc.cli_redirect_url", "%v", err)
	params, err := url.ParseQuery(o.AuthParams)
	c.require(err == nil, "access.oidc.auth_params", "%v: write them as name=value&name=value", err)
	for _, own := range strings.Fields(
		"client_id code_challenge code_challenge_method nonce redirect_uri response_mode response_type scope state") {
		c.require(!params.Has(own), "access.oidc.auth_params", "must not have %s, which Perigee chooses", own)
	}
	_, err = access.ParseRules(o.Grants)
	c.require(err == nil, "access.oidc.grants", "%v", err)
}
