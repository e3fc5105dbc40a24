package oidctest

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// Provider has the rules in which identity providers differ.
type Provider struct {
	Scopes []string // it lists these, and rejects all others
	// AnyPort has the hosts whose redirect URIs match on any port.
	AnyPort []string
	// Refreshes reports whether an authorization request earns a refresh token; nil means always.
	Refreshes func(request url.Values) bool
	// DeniesOffline rejects the code of a request for offline_access.
	DeniesOffline bool
	// GroupsNeedScope leaves out the claim groups without the scope of that name.
	GroupsNeedScope bool
	// ThinIDTokens leaves the claim groups to the UserInfo endpoint.
	ThinIDTokens bool
	// MaxGroups is the number of groups above which a token only refers to them; 0 means no limit.
	MaxGroups int
}

// Providers has the documented rules of real providers.
var Providers = map[string]Provider{
	"Google": {Scopes: scopes(), AnyPort: []string{"127.0.0.1", "localhost"}, GroupsNeedScope: true,
		Refreshes: func(q url.Values) bool { // for a user who has signed in before
			isDesktop := strings.HasPrefix(q.Get("redirect_uri"), "http://127.0.0.1:")
			return isDesktop || q.Get("access_type") == "offline" && q.Get("prompt") == "consent"
		}},
	"Entra ID": {Scopes: scopes(offline), AnyPort: []string{"localhost"}, Refreshes: isOffline, MaxGroups: 200},
	"Okta":     {Scopes: scopes("groups", offline), Refreshes: isOffline, GroupsNeedScope: true, ThinIDTokens: true},
	// The user lacks the role offline_access.
	"Keycloak": {Scopes: scopes(offline), AnyPort: []string{"127.0.0.1"}, DeniesOffline: true},
	"Dex":      {Scopes: scopes("groups", offline), Refreshes: isOffline, GroupsNeedScope: true},
}

const offline = "offline_access"

func scopes(more ...string) []string { return append(more, "openid", "profile", "email") }

func scopesOf(request url.Values) []string { return strings.Fields(request.Get("scope")) }

func isOffline(request url.Values) bool { return slices.Contains(scopesOf(request), offline) }

// Imitate makes the issuer follow the rules of a provider.
func (i *Issuer) Imitate(p Provider) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.provider = p
}

func (p Provider) rejectsScope(scope string) bool { return !slices.Contains(p.Scopes, scope) }

func (p Provider) allowsRedirect(c Client, uri string) bool {
	u, err := url.Parse(uri)
	switch {
	case err != nil:
		return false
	case c.ReturnTo == "": // as in Dex
		return c.Secret == "" && (u.Hostname() == "127.0.0.1" || u.Hostname() == "localhost")
	case slices.Contains(p.AnyPort, u.Hostname()):
		u.Host = u.Hostname()
	}
	return u.String() == c.ReturnTo
}

// issueAccessToken returns an access token, and adapts the claims of its ID token to the provider. The caller holds mu.
func (i *Issuer) issueAccessToken(request url.Values, claims map[string]any) string {
	p := i.provider
	if p.GroupsNeedScope && !slices.Contains(scopesOf(request), "groups") {
		delete(claims, "groups")
	}
	if groups, _ := claims["groups"].([]string); p.MaxGroups > 0 && len(groups) > p.MaxGroups {
		delete(claims, "groups")
		claims["_claim_names"] = map[string]string{"groups": "src1"}
		claims["_claim_sources"] = map[string]any{"src1": map[string]string{"endpoint": i.URL + "/getMemberObjects"}}
	}
	token := "header." + rand.Text() + ".signature"
	i.userInfo[token] = map[string]any{"sub": claims["sub"], "groups": claims["groups"]}
	if p.ThinIDTokens {
		delete(claims, "groups")
	}
	hash := sha256.Sum256([]byte(token))
	claims["at_hash"] = base64.RawURLEncoding.EncodeToString(hash[:len(hash)/2])
	return token
}

// serveUserInfo is the UserInfo endpoint: OpenID Connect Core, section 5.3.
func (i *Issuer) serveUserInfo(w http.ResponseWriter, r *http.Request) {
	i.mu.Lock()
	defer i.mu.Unlock()
	claims, ok := i.userInfo[strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")]
	if !ok && !i.Down.Load() {
		http.Error(w, "invalid_token", http.StatusUnauthorized)
		return
	}
	i.respond(w, claims)
}
