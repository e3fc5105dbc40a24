package vault

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/internal/testsupport/vaulttest"
	"github.com/perigee-sched/perigee/internal/vaultapi"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func shopLogin(role, secret string) string {
	return fmt.Sprintf("shop: {role_id: %s, secret_id: %s}", role, secret)
}

func TestVault_RejectedLoginDoesNotLockTheRole(t *testing.T) {
	t.Parallel()
	server := vaulttest.Start(t)
	role, secret := server.Role("shop", time.Minute, time.Hour, "kv/shop")
	files := newVault(t, server.URL, shopLogin(role, secret), "").Files()
	process := func(cache string) *Vault {
		return &Vault{URL: server.URL, Files: func() Files { return files }, CacheDir: cache}
	}
	login := func(v *Vault) error {
		_, err := v.LogIn(t.Context(), &record.Task{Job: "shop/prod/api"}, inVault)
		return err
	}
	schedulers, doctorCache := []*Vault{process(""), process(""), process("")}, t.TempDir()
	require.NoError(t, login(schedulers[0]))
	server.Write("auth/approle/role/shop/secret-id/destroy", map[string]string{"secret_id": secret})
	errs := make(chan error, 150)
	for i := range cap(errs) {
		go func() { errs <- login(schedulers[i%3]) }()
	}
	for range cap(errs) {
		require.ErrorContains(t, <-errs, "retries are rare until that file changes")
	}
	for range 10 {
		require.ErrorContains(t, process(doctorCache).Check(t.Context(), "shop"), "write a new secret_id")
	}

	files = newVault(t, server.URL, shopLogin(server.Role("shop", time.Minute, time.Hour, "kv/shop")), "").Files()
	for _, v := range append(schedulers, process(doctorCache)) {
		require.NoError(t, login(v))
	}

	for range 5 { // another client still has the old secret_id
		_, err := server.Access(role, secret)
		require.Error(t, err)
	}
	err := login(schedulers[0])
	require.ErrorContains(t, err, "sys/locked-users")
	require.NotContains(t, err.Error(), "secret_id")
}

func TestCheck_DiagnosesRoles(t *testing.T) {
	t.Parallel()
	server := vaulttest.Start(t)
	server.Write("sys/policies/acl/self", map[string]string{
		"policy": `path "auth/token/re*" { capabilities = ["update"] }`})
	type settings = map[string]any
	for i, test := range []struct {
		role settings
		want string
	}{
		{settings{"token_type": "batch"}, "batch tokens, which cannot be renewed or revoked: set token_type=service"},
		{settings{"token_num_uses": 9}, "set token_num_uses=0"},
		{settings{"token_no_default_policy": true},
			"on auth/token/renew-self, sys/leases/renew, auth/token/revoke-self: give the role the default policy"},
		{settings{"token_no_default_policy": true, "token_policies": "self"}, "capability on sys/leases/renew: "},
	} {
		name := fmt.Sprint("role", i)
		v := newVault(t, server.URL, shopLogin(server.Role(name, time.Minute, time.Hour, "kv/shop")), "")
		server.Write("auth/approle/role/"+name, test.role)
		require.ErrorContains(t, v.Check(t.Context(), "shop"), test.want)
	}

	// A revocation is not mistaken for a missing permission.
	access, err := server.Access(server.Role("shop", time.Minute, time.Hour, "kv/shop"))
	require.NoError(t, err)
	client := &vaultapi.Client{URL: server.URL, Token: access.Token, HTTP: http.DefaultClient}
	_, err = client.Unwrap(t.Context())
	require.NoError(t, err)
	_, err = client.Renew(t.Context(), probeLease, time.Minute)
	require.Equal(t, retry.Expired, vaultapi.Classify(err).Class, err)
	require.NoError(t, client.Revoke(t.Context()))
	_, err = client.Renew(t.Context(), "", time.Minute)
	require.Equal(t, retry.Expired, vaultapi.Classify(err).Class, err)
}
