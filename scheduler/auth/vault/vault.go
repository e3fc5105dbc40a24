// Package vault logs in to HashiCorp Vault for tasks, each as its team.
//
// Logins are response-wrapped: the scheduler gets a single-use token that the task's executor unwraps. So no scheduler
// sees a task's token or secrets. It unwraps only the tokens of its own checks, to revoke them.
package vault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/vaultapi"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Vault is a Vault server. Its methods are safe for concurrent use.
type Vault struct {
	URL, Namespace string
	Files          func() Files // returns their current content
	JWT            *JWT         // for teams without an AppRole; may be nil
	// CacheDir records rejected logins for other processes and restarts. With "", they are only kept in memory.
	CacheDir string

	mu    sync.Mutex
	gates map[string]*roleGate
}

// Files holds the contents of the logins file and the CA file.
type Files struct {
	Logins   Logins
	ca       string // certificates to trust beside the machine's, as PEM
	client   *http.Client
	modified time.Time // of the logins file
}

// ReadFiles reads the files with logins and certificates. Either may be "".
func ReadFiles(logins, ca string) (f Files, err error) {
	if info, err := os.Stat(logins); err == nil { // ReadLogins reports errors
		f.modified = info.ModTime()
	}
	if logins != "" {
		f.Logins, err = ReadLogins(logins)
		if err != nil {
			return f, fmt.Errorf("secrets.vault.logins: %w", err)
		}
	}
	if ca != "" {
		text, err := os.ReadFile(ca)
		if err != nil {
			return f, fmt.Errorf("secrets.vault.ca: %w", err)
		}
		f.ca = string(text)
	}
	f.client, err = vaultapi.NewClient(f.ca)
	if err != nil {
		return f, fmt.Errorf("secrets.vault.ca: %w", err)
	}
	return f, nil
}

// wrapTTL is how long an executor has to unwrap its token. It does so immediately, unless its machine stalls.
const wrapTTL = 5 * time.Minute

// loginTimeout bounds a login, and also the wait for its turn. Both together take less than an executor waits for a
// scheduler, so that it learns that Vault is at fault.
const loginTimeout = 7 * time.Second

// LogIn logs in for a task. It returns nil if the task has no secrets in Vault.
func (v *Vault) LogIn(ctx context.Context, t *record.Task, spec *api.Spec) (*api.VaultAccess, error) {
	if len(spec.SecretsIn(api.StoreVault)) == 0 {
		return nil, nil
	}
	files := v.Files()
	token, err := v.logInTask(ctx, files, t)
	if err != nil {
		return nil, err
	}
	return &api.VaultAccess{URL: v.URL, Namespace: v.Namespace, CA: files.ca,
		Token: token, Valid: api.Duration(wrapTTL)}, nil
}

// logInTask returns a wrapping token. An AppRole takes precedence, so that teams can move to JWTs one at a time.
func (v *Vault) logInTask(ctx context.Context, files Files, t *record.Task) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	name, hasAppRole := files.Logins.nameFor(t.Job)
	if hasAppRole {
		return v.wrappedLogin(ctx, files, name)
	}
	if err := v.checkJWT(files, name); err != nil {
		return "", err
	}
	return v.JWT.wrappedLogin(ctx, v.client(files), t)
}

// checkJWT returns why a team without an AppRole cannot log in.
func (v *Vault) checkJWT(files Files, team string) error {
	switch {
	case v.JWT == nil:
		return fmt.Errorf("team %s has no login for Vault: an operator adds it to the file in secrets.vault.logins", team)
	case files.client == nil:
		return errors.New("the scheduler cannot read secrets.vault.logins or secrets.vault.ca: see its log")
	}
	return nil
}

func (v *Vault) client(f Files) *vaultapi.Client {
	return &vaultapi.Client{URL: v.URL, Namespace: v.Namespace, HTTP: f.client}
}

func (l Login) path() string {
	return "auth/" + strings.Trim(cmp.Or(l.Path, "approle"), "/") + "/login"
}

func (l Login) body() any { return map[string]string{"role_id": l.RoleID, "secret_id": l.SecretID} }
