package ui

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
)

func (s *Server) addSecretsActions() {
	s.addActions("/ui/secrets", &action{name: "set", operation: "set-secret", label: "Store a secret",
		explain: "Job files name its fields, such as database#password. Stored values cannot be displayed.",
		fields: func(v *visit) ([]field, error) {
			return []field{
				{
					Name:     "secret",
					Label:    "Name",
					Value:    v.teamPrefix(),
					Required: true,
					Help: "Such as shop/database, for all jobs of the team shop, or shop/prod/database for those " +
						"of its stage prod.",
				},
				{Name: "field", Label: "Field", Required: true, Help: "Such as password."},
				{Name: "value", Label: "Value", Type: "secret", Required: true},
				{Name: "field", Label: "Another field"}, {Name: "value", Label: "Its value", Type: "secret"},
			}, nil
		},
		do: func(v *visit, form url.Values) (string, string, error) {
			return v.setSecret(strings.TrimSpace(form.Get("secret")), form)
		}})
	for _, route := range []string{secretRoute, stageRoute} {
		s.addActions(route,
			&action{name: "set", operation: "set-secret", label: "Set new values",
				explain: "Makes a new version. Jobs get it when their tasks start next, " +
					"or by a deploy that begins now if they say on_change: deploy.",
				fields: (*visit).secretFields, do: func(v *visit, form url.Values) (string, string, error) {
					return v.setSecret(v.secretName(), form)
				}},
			&action{name: "remove", operation: "remove-secret", label: "Remove", danger: true,
				explain: "Removes the secret with all its versions. This cannot be undone.",
				fields: func(*visit) ([]field, error) {
					return []field{
						{
							Name:  "force",
							Label: "Also if jobs or repositories use it: they wait until it is set again",
							Type:  "checkbox",
						},
					}, nil
				},
				do: func(v *visit, form url.Values) (string, string, error) {
					_, err := v.RemoveSecret(v.ctx(), v.secretName(), form.Get("force") != "", writeOptions())
					return v.secretName() + " is removed.", "/ui/secrets", err
				}})
	}
}

// teamPrefix returns "team/" if the visitor has a single grant, for one team, and otherwise "".
func (v *visit) teamPrefix() string {
	if len(v.Who.Grants) != 1 || v.Who.Grants[0].Team == access.AllTeams {
		return ""
	}
	return v.Who.Grants[0].Team + "/"
}

// secretFields returns an input for each field of a secret, and those for another one.
func (v *visit) secretFields() ([]field, error) {
	secret, err := v.Secret(v.ctx(), v.secretName())
	if err != nil {
		return nil, err
	}
	var all []field
	for _, name := range secret.Versions[0].Fields {
		all = append(all, field{Name: "=" + name, Label: name, Type: "secret"}) // no field of a secret begins with =
	}
	all[len(all)-1].Help = "Empty fields keep their current values."
	return append(all, field{Name: "field", Label: "Another field"},
		field{Name: "value", Label: "Its value", Type: "secret"}), nil
}

// setSecret makes a new version of a secret with the values in a form.
func (v *visit) setSecret(name string, form url.Values) (note, next string, err error) {
	q := api.SecretRequest{Fields: map[string]string{}}
	for key, values := range form {
		if field, ok := strings.CutPrefix(key, "="); ok && values[0] != "" {
			q.Fields[field] = normalizeSecret(values[0])
		}
	}
	for i, field := range form["field"] {
		value := ""
		if i < len(form["value"]) {
			value = form["value"][i]
		}
		field = strings.TrimSpace(field)
		switch _, dup := q.Fields[field]; {
		case dup:
			return "", "", fmt.Errorf("%s is there twice", field)
		case field != "":
			q.Fields[field] = normalizeSecret(value)
		case value != "":
			return "", "", errors.New("name the field of each value")
		}
	}
	if len(q.Fields) == 0 {
		return "", "", errors.New("type a new value")
	}
	written, err := v.SetSecret(v.ctx(), name, q, writeOptions())
	if err != nil {
		return "", "", err
	}
	return secretStoredMessage(written), pathOf("ui/secrets", name), nil
}

// normalizeSecret converts the CRLF line endings that browsers submit, and strips the trailing newline that a pasted
// single line often has.
func normalizeSecret(value string) string {
	value = strings.ReplaceAll(value, "\r\n", "\n")
	if line := strings.TrimSuffix(value, "\n"); !strings.Contains(line, "\n") {
		return line
	}
	return value
}

// secretStoredMessage returns the message to show after a secret was set.
func secretStoredMessage(w *api.WrittenSecret) string {
	if !w.Changed {
		return fmt.Sprintf("%s has these values already, in version %d: nothing was changed.", w.Name, w.Version)
	}
	text := fmt.Sprintf("Stored %s (version %d).", w.Name, w.Version)
	if len(w.Users) > 0 {
		text += " The table below shows when jobs receive it."
	}
	return text
}
