package vault

import (
	"context"
	"time"

	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// probeTask is the task in the identity token of a probe.
	probeTask = "preflight"
	// recentLogin is how long an AppRole's login stands in for a probe, so that a drain of many jobs needs few.
	recentLogin = 2 * time.Second
	// revokeTimeout bounds the disposal of a probe's token.
	revokeTimeout = 2 * time.Second
)

// Probe logs in as a new task of a job would, and returns the same error. Only the active node of a Vault cluster can
// respond to that.
func (v *Vault) Probe(ctx context.Context, job string) error {
	files := v.Files()
	if name, hasAppRole := files.Logins.nameFor(job); hasAppRole {
		if at := v.gate(files.Logins[name]).succeededAt.Load(); at != nil && time.Since(*at) < recentLogin {
			return nil
		}
	}
	token, err := v.logInTask(ctx, files, &record.Task{Id: probeTask, Job: job})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, revokeTimeout)
	defer cancel()
	client := v.client(files)
	client.Token = token
	if _, err := client.Unwrap(ctx); err == nil {
		_ = client.Revoke(ctx) // otherwise it expires
	}
	return nil
}
