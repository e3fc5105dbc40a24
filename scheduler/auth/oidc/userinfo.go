package oidc

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/perigee-sched/perigee/api/access"
)

// lacksClaims reports whether an ID token lacks a claim for its user's roles or name.
func (v *Verifier) lacksClaims(c claims) bool {
	return v.lacksRoleClaims(c) || v.o.UserClaim != "" && c.find(v.o.UserClaim) == nil
}

// lacksRoleClaims reports whether an ID token alone does not decide its user's roles.
func (v *Verifier) lacksRoleClaims(c claims) bool {
	return slices.ContainsFunc([]string{v.o.Claim, v.o.TeamClaim}, func(name string) bool {
		// An ID token may have the address, and leave its verification to the UserInfo endpoint.
		lacksVerification := name == emailClaim && c[verifiedClaim] == nil
		return name != "" && c.find(name) == nil || lacksVerification
	})
}

// addUserInfo adds the claims that a verified ID token lacks to c. Schedulers store no sessions, so callers bring the
// access token. It must be the one that came with the ID token: another client's could yield other groups.
func (v *Verifier) addUserInfo(ctx context.Context, id *oidc.IDToken, accessToken string, c claims) error {
	if err := id.VerifyAccessToken(accessToken); err != nil {
		v.o.Logger.Warn("access.oidc.userinfo needs ID tokens whose at_hash matches the access token", "error", err)
		return fmt.Errorf("%w: %w", access.ErrInvalid, err)
	}
	more, status, err := v.fetchUserInfo(ctx, accessToken)
	switch {
	case status == http.StatusUnauthorized:
		return fmt.Errorf("%w: %w", access.ErrExpired, err)
	case err != nil:
		v.o.Logger.Warn("cannot query the OIDC issuer's UserInfo endpoint", "issuer", v.o.Issuer, "error", err)
		return fmt.Errorf("%w: cannot query the UserInfo endpoint of %s", access.ErrUnavailable, v.o.Issuer)
	case !slices.Equal(more.stringValues("sub"), []string{id.Subject}):
		return fmt.Errorf("%w: the UserInfo endpoint describes another user", access.ErrInvalid)
	}
	if c[emailClaim] == nil && more[verifiedClaim] != nil {
		delete(c, verifiedClaim) // it must be about the address that counts
	}
	for name, value := range more {
		if c[name] == nil {
			c[name] = value
		}
	}
	return nil
}

func (v *Verifier) fetchUserInfo(ctx context.Context, accessToken string) (c claims, status int, err error) {
	m, err := v.keys.metadata()
	if err != nil {
		return nil, 0, err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, m.UserInfoURL, nil)
	if err != nil {
		return nil, 0, err
	}
	r.Header.Set("Authorization", "Bearer "+accessToken)
	resp, err := v.keys.client.Do(r)
	if err != nil {
		return nil, 0, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, resp.StatusCode, fmt.Errorf("%s responds with %s", m.UserInfoURL, resp.Status)
	}
	err = json.NewDecoder(resp.Body).Decode(&c)
	return c, resp.StatusCode, err
}
