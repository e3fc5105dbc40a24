package migrate

import (
	"strings"

	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/internal/passwords"
)

// LooksSecret reports whether a variable seems to be a secret, or to contain one.
func LooksSecret(name, value string) bool {
	if isWorkingDirectory := name == "PWD" && strings.HasPrefix(value, "/"); isWorkingDirectory {
		return false
	}
	return secret.MaskValue(name, value) != value || passwords.InText(value) || passwords.IsNamed(name, value)
}
