package daemon

import (
	"context"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/auth/vault"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// vaultLogin returns the function that logs in to Vault for tasks, or nil without Vault. If its files cannot be read,
// the scheduler still starts, and tasks with secrets in Vault wait.
func (p *process) vaultLogin() func(context.Context, *record.Task, *api.Spec) (*api.VaultAccess, error) {
	c := p.Config.Secrets.Vault
	if c.URL == "" {
		return nil
	}
	files := &reloader[vault.Files]{name: "secrets.vault.logins or secrets.vault.ca",
		paths: []string{c.Logins, c.CA}, now: p.now, log: p.Log.With("part", "vault"),
		load: func() (vault.Files, error) { return vault.ReadFiles(c.Logins, c.CA) }}
	if err := files.read(); err != nil {
		p.Log.Error("cannot log in to Vault: tasks with secrets there wait until that is corrected", "error", err)
	}
	v := &vault.Vault{URL: c.URL, Namespace: c.Namespace, Files: files.get, CacheDir: vault.DefaultCacheDir()}
	if c.JWTPath != "" {
		v.JWT = &vault.JWT{Path: c.JWTPath, Role: c.JWTRole,
			Sign: func(ctx context.Context, t *record.Task, audience string) (string, error) {
				return p.issuer.Sign(ctx, p.engine.View(), t, audience)
			}}
	}
	p.vault = v
	return v.LogIn
}
