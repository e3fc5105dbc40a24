package config

import (
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// Identity configures the issuer of tasks' identity tokens.
type Identity struct {
	Issuer        string       `yaml:"issuer" unset:"api.cluster_url if secrets.key is set, else jobs have no identity" help:"URL at which verifiers find the keys of tasks' identity tokens: a load balancer of the schedulers, or a static site with the files of perigee identity export. The same on all schedulers. Needs secrets.key. See docs/users/identity.md."`
	TTL           api.Duration `yaml:"ttl" default:"1h" help:"Lifetime of an identity token, up to 24h. Tokens are renewed after a quarter of it, so the rest is how long tasks can do without schedulers."`
	RotationDelay api.Duration `yaml:"rotation_delay" default:"24h" help:"How long identity.issuer must have served a new key before it signs. It must exceed the time for which verifiers cache keys."`
	APIURL        string       `yaml:"api_url" unset:"api.cluster_url, or else the URLs of all schedulers when the task starts" help:"URL at which tasks with identity.api reach the API."`
}

func (c *checker) checkIdentity(i Identity, secrets Secrets, usersIssuer, clusterURL string) {
	c.checkURL("identity.issuer", i.Issuer)
	c.checkURL("identity.api_url", i.APIURL)
	c.require(!strings.ContainsAny(i.Issuer, "?#@") && !strings.HasSuffix(i.Issuer, "/"), "identity.issuer",
		"must have no user, query, fragment or final slash: write it as https://id.example.com/perigee")
	c.require(i.Issuer == "" || i.Issuer != usersIssuer, "identity.issuer",
		"is access.oidc.issuer too: the tokens of tasks need an issuer of their own")
	c.require(i.Issuer == "" || secrets.Key != "", "secrets.key",
		"is missing: identity.issuer needs it to encrypt the signing keys; `perigee secret key` makes the file")
	hasIssuer := i.Issuer != "" || clusterURL != "" && secrets.Key != ""
	c.require(hasIssuer || secrets.Vault.JWTPath == "", "identity.issuer",
		"is missing: secrets.vault.jwt_path needs it")
	c.require(i.TTL.Std() >= 10*time.Second && i.TTL.Std() <= 24*time.Hour, "identity.ttl",
		"is %s: it must be from 10s to 24h", i.TTL)
	c.require(i.RotationDelay >= 0, "identity.rotation_delay", "must not be negative")
}
