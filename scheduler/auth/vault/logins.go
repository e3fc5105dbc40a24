package vault

import (
	"bytes"
	"fmt"
	"os"

	"go.yaml.in/yaml/v4"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Login is an AppRole, with which the tasks of a team log in to Vault.
type Login struct {
	RoleID   string `yaml:"role_id"`
	SecretID string `yaml:"secret_id"`
	Path     string `yaml:"path"` // of the engine; approle by default
}

// Format hides the login from logs, whatever the format.
func (Login) Format(f fmt.State, _ rune) { fmt.Fprint(f, secret.Hidden) }

// Logins maps teams (shop) and stages (shop/prod) to their logins. A stage's login takes precedence.
type Logins map[string]Login

var loginNamePattern = lazyregexp.New(`^[a-z0-9]([a-z0-9-]*[a-z0-9])?(/[a-z0-9]([a-z0-9-]*[a-z0-9])?)?$`)

// ReadLogins reads a file with logins, in YAML or JSON. Errors do not quote it.
func ReadLogins(path string) (Logins, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	all := Logins{}
	d := yaml.NewDecoder(bytes.NewReader(text))
	d.KnownFields(true)
	if err := d.Decode(&all); err != nil && len(bytes.TrimSpace(text)) > 0 {
		return nil, fmt.Errorf(
			"%s is not a list of logins by team: write each as shop: {role_id: …, secret_id: …}", path)
	}
	for name, l := range all {
		switch {
		case !loginNamePattern().MatchString(name):
			return nil, fmt.Errorf(
				"%s: %q is neither a team nor a stage of one: write it as shop or shop/prod", path, name)
		case l.RoleID == "" || l.SecretID == "":
			return nil, fmt.Errorf("%s: the login of %s needs role_id and secret_id", path, name)
		}
	}
	return all, nil
}

// nameFor returns the name of a job's login: its stage if that has one, and otherwise its team.
func (all Logins) nameFor(job string) (name string, ok bool) {
	team, stage, _ := api.JobKey(job).Split()
	if _, ok = all[team+"/"+stage]; ok {
		return team + "/" + stage, true
	}
	_, ok = all[team]
	return team, ok
}
