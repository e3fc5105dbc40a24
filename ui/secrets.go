package ui

import (
	"strings"
)

const (
	secretRoute = "/ui/secrets/{team}/{secret}"
	stageRoute  = "/ui/secrets/{team}/{stage}/{secret}" // of a secret that only jobs of this stage use
)

// addSecretPages registers the pages that list secrets and their users, and accept new values. They show no values: the
// API never returns them, and rejected forms are re-rendered without them.
func (s *Server) addSecretPages() {
	s.addPage("/ui/secrets", "secrets", func(v *visit) (string, any, error) {
		all, err := v.Secrets(v.ctx(), "")
		return "Secrets", all, err
	})
	for _, route := range []string{secretRoute, stageRoute} {
		s.addPage(route, "secret", func(v *visit) (string, any, error) {
			secret, err := v.Secret(v.ctx(), v.secretName())
			return "Secret " + v.secretName(), secret, err
		})
	}
}

// secretName returns the name of the secret in the page's path, "" if there is none.
func (v *visit) secretName() string {
	if v.arg("secret") == "" {
		return ""
	}
	return strings.TrimPrefix(pathOf(v.arg("team"), v.arg("stage"), v.arg("secret")), "/")
}
