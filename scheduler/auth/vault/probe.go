package vault

import "context"

// Probe returns why a new task of a job could not log in now, as far as that shows without using up a login.
func (v *Vault) Probe(ctx context.Context, job string) error {
	files := v.Files()
	name, hasAppRole := files.Logins.nameFor(job)
	if !hasAppRole {
		if err := v.checkJWT(files, name); err != nil {
			return err
		}
	}
	if err := v.client(files).CheckHealth(ctx); err != nil {
		return err
	}
	if !hasAppRole || !v.gate(files.Logins[name]).hasFailed.Load() {
		return nil
	}
	_, err := v.wrappedLogin(ctx, files, name) // no task may be left to find out that it works again
	return err
}
