package oidc_test

import (
	"testing"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/auth/oidc"
	"github.com/perigee-sched/perigee/scheduler/auth/oidc/oidctest"
)

func TestVerify_IgnoresAnUnverifiedAddress(t *testing.T) {
	t.Parallel()
	const address = "ann@example.com"
	i := oidctest.New(t)
	key := i.Rotate("k1", oidctest.RSA(t))
	rules, err := access.ParseRules(address + "=admin:*")
	require.NoError(t, err)
	for _, claim := range []string{"email", "preferred_username"} {
		v := verifier(i, func(o *oidc.Options) { o.Claim, o.UserClaim, o.Rules = claim, claim, rules })
		for verified, counts := range map[any]bool{nil: true, true: true, "true": true, false: false, "false": false} {
			claims := i.Claims(map[string]any{"email": address, claim: address, "email_verified": verified})
			p, _, err := v.Verify(t.Context(), i.Sign(jose.RS256, key, claims))
			require.NoError(t, err)
			require.Equal(t, counts, len(p.Grants) == 1, "%s with %#v", claim, verified)
			require.Equal(t, counts, p.Name == address)
			if !counts {
				require.Contains(t, p.Claims[0].Problem, "has not verified this address")
			}
		}
	}
}

func TestVerify_NeedsNoUserInfoForACompleteToken(t *testing.T) {
	t.Parallel()
	i := oidctest.New(t)
	key := i.Rotate("k1", oidctest.RSA(t))
	v := verifier(i, func(o *oidc.Options) { o.UserInfo, o.TeamClaim = true, "" })
	_, _, err := v.Verify(t.Context(), i.Sign(jose.RS256, key, i.Claims(nil))) // caches the keys
	require.NoError(t, err)
	i.Down.Store(true)
	// The hash is that of the access token "token".
	verify := func(change map[string]any) error {
		change["at_hash"] = "PEaenWxYddN6Q_NT1PiOYQ"
		_, _, err := v.Verify(t.Context(), i.Sign(jose.RS256, key, i.Claims(change))+access.AccessTokenSeparator+"token")
		return err
	}
	require.NoError(t, verify(map[string]any{}))
	require.NoError(t, verify(map[string]any{"preferred_username": nil}))
	require.ErrorIs(t, verify(map[string]any{"groups": nil}), access.ErrUnavailable)
}
