package vault

import (
	"context"
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/internal/vaultapi"
)

// RoleError is a problem with one role, as opposed to one with the server.
type RoleError struct {
	Problem, Advice string
}

func (e *RoleError) Error() string { return e.Problem + ": " + e.Advice }

// probeLease does not exist. Vault checks the policy before it looks up a lease, so renewing this one tests the
// permission without creating a database account.
const probeLease = "perigee/doctor/probe"

// Check tests the login of a team or stage as a task would use it: log in, unwrap, renew the token and a lease, and
// revoke the token.
func (v *Vault) Check(ctx context.Context, name string) (err error) {
	files := v.Files()
	client := v.client(files)
	client.Token, err = v.wrappedLogin(ctx, files, name)
	if err != nil {
		return err
	}
	problem := func(text, advice string) error {
		return &RoleError{Problem: name + " can log in to Vault, but " + text, Advice: advice}
	}
	auth, err := client.Unwrap(ctx)
	switch {
	case vaultapi.IsRetryable(err):
		return err
	case err != nil:
		return problem(fmt.Sprintf("cannot unwrap its token: %v", err),
			"let sys/wrapping/unwrap through any proxy; with OpenBao standbys, set disable_standby_reads")
	case auth.IsBatch():
		return problem(vaultapi.BatchTokenProblem, "set token_type=service on the role")
	case auth.NumUses > 0:
		_ = client.Revoke(ctx) // otherwise it expires
		return problem(fmt.Sprintf("its tokens are limited to %d requests, which renewals use up", auth.NumUses),
			"set token_num_uses=0 on the role")
	}
	_, tokenErr := client.Renew(ctx, "", auth.TTL.Duration())
	_, leaseErr := client.Renew(ctx, probeLease, auth.TTL.Duration())
	if class := vaultapi.Classify(leaseErr).Class; class != retry.Denied && class != retry.Transient {
		leaseErr = nil
	}
	var denied []string
	for _, step := range []struct {
		path string
		err  error
	}{
		{vaultapi.RenewTokenPath, tokenErr},
		{vaultapi.RenewLeasePath, leaseErr},
		{vaultapi.RevokeTokenPath, client.Revoke(ctx)},
	} {
		switch {
		case vaultapi.IsRetryable(step.err):
			return step.err
		case vaultapi.Classify(step.err).Class == retry.Denied:
			denied = append(denied, step.path)
		case step.err != nil:
			return problem(fmt.Sprintf("%s fails: %v", step.path, step.err), "compare the role with docs/users/secrets.md")
		}
	}
	if len(denied) > 0 {
		return problem("lacks the update capability on "+strings.Join(denied, ", "),
			"give the role the default policy (token_no_default_policy=false), or grant that in its own policy")
	}
	return nil
}
