package executor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"os"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/agent"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/executor/secrets"
)

// secretsVariable names the directory with the task's secret files, and secretsLink is a link to it in the sandbox,
// for configuration files that cannot have variables.
const (
	secretsVariable = "PERIGEE_SECRETS"
	secretsLink     = "secrets"
)

// fetchSecrets fetches the task's secrets before any job code runs. It waits while they are unavailable.
func (t *task) fetchSecrets(ctx context.Context) error {
	d := t.definition
	if !d.Spec.HasCredentials() && d.Key == "" {
		return nil
	}
	if err := process.SetNonDumpable(); err != nil {
		return err
	}
	if d.Spec.HasCredentials() { // and not only logins for artifacts
		if err := process.DisableCoreDumps(); err != nil {
			return err
		}
	}
	waited := false
	fetched, err := secrets.Get(ctx, secrets.Task{ID: t.id, Key: d.Key, Job: d.Job, Secrets: d.Spec.Secrets,
		Identity: d.Spec.Identity, User: t.user, FindLeader: t.findLeader, Trust: &t.trust,
		OnWait: func(subject, reason string) {
			waited = true
			t.report(agent.Starting, api.Report{Phase: api.PhaseFetch}, api.CredentialWaitPrefix+subject+": "+reason)
		},
		OnExpiry:  t.requestReplacement,
		OnBlocked: t.reportBlockedSecrets,
	})
	if err != nil {
		return err
	}
	t.mu.Lock() // handleTrust may run meanwhile
	t.secrets = fetched
	t.mu.Unlock()
	if waited {
		t.report(agent.Starting, api.Report{Phase: api.PhaseFetch}, "")
	}
	log.SetOutput(maskingWriter{t.secrets, os.Stderr})
	return nil
}

// writeSecrets writes the task's secret files, in its mount namespace.
func (t *task) writeSecrets() error {
	if t.secrets == nil {
		return nil
	}
	err := t.thread.Do(func() error {
		access, err := t.secretsAccess(t.user, t.isConfined())
		if err == nil {
			t.secretsDir, _, err = t.secrets.WriteFiles(access)
		}
		return err
	})
	if err != nil || t.secretsDir == "" {
		return err
	}
	err = t.root.Symlink(t.secretsDir, secretsLink)
	if errors.Is(err, fs.ErrExist) {
		return errors.New("an artifact has created " + secretsLink + " in the sandbox, which is reserved for the " +
			"task's secret files: rename it in the artifact")
	}
	return err
}

// secretsAccess returns who may read the secret files in the calling thread's image. With an error, it still has the
// owners that the image knows.
func (t *task) secretsAccess(user process.User, confined bool) (a secrets.Access, err error) {
	a = secrets.Access{Owner: user, Owners: map[string]process.User{}, Private: confined && !t.hasAgentsSharedMemory()}
	for name, secret := range t.definition.Spec.Secrets {
		if owner, lookupErr := lookupOwner(secret.Owner, user); lookupErr != nil {
			err = fmt.Errorf("secret %s: %w", name, lookupErr)
		} else {
			a.Owners[name] = owner
		}
	}
	return a, err
}

// removeSecrets deletes the task's secret files and revokes its leases.
func (t *task) removeSecrets() error {
	t.secrets.Close()
	if t.secretsDir == "" {
		return nil
	}
	return t.root.RemoveAll(secretsLink) // the task may have replaced the link
}

// discardSecrets drops the task's secrets from the executor's memory and stops masking its log.
func (t *task) discardSecrets() {
	if t.secrets != nil {
		log.SetOutput(os.Stderr)
		t.secrets.Zero()
	}
}

// reportBlockedSecrets reports why expiring variables cannot be read again, or with nil that they can.
func (t *task) reportBlockedSecrets(variables string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	prefix := variables + ": "
	t.blockedSecrets = slices.DeleteFunc(t.blockedSecrets, func(s string) bool { return strings.HasPrefix(s, prefix) })
	if err != nil {
		t.blockedSecrets = append(t.blockedSecrets, prefix+t.secrets.Mask(err.Error()))
	}
	if !t.terminal && t.lastReport.Phase == api.PhaseRun {
		t.sendLocked(t.lastStatus, t.lastReport)
	}
}

// maskingWriter masks the task's secrets in the executor's log.
type maskingWriter struct {
	secrets *secrets.Secrets
	w       io.Writer
}

func (m maskingWriter) Write(line []byte) (int, error) {
	if _, err := io.WriteString(m.w, m.secrets.Mask(string(line))); err != nil {
		return 0, err
	}
	return len(line), nil
}
