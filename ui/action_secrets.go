package ui

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/internal/english"
)

func (s *Server) addSecretActions() {
	s.addActions("/ui/secrets", storeSecretAction())
	for _, route := range []string{secretRoute, stageRoute} {
		s.addActions(route,
			&action{name: "set", operation: "set-secret", label: "Set new values", basis: secretBasis,
				explain: "Makes a new version. Jobs get it when their tasks start next, " +
					"or by a deploy that begins now if they say on_change: deploy.",
				fields: (*visit).secretFields, do: setSecret},
			&action{name: "remove", operation: "remove-secret", label: "Remove", danger: true, basis: secretBasis,
				explain: "Removes the secret with all its versions. This cannot be undone.",
				fields: staticFields(field{Name: "force", Type: "checkbox",
					Label: "Also if jobs or repositories use it: they wait until it is set again"}),
				do: func(v *visit, in submission) (result, error) {
					_, err := v.RemoveSecret(v.ctx(), v.secretName(), isChecked(in.Values, "force"), in.options())
					return result{text: "Removed " + v.secretName() + ".", next: "/ui/secrets"}, err
				}})
	}
}

// newSecretFields are the inputs for the names and values of fields that a secret does not have yet.
var newSecretFields = []struct{ name, value string }{{"field", "value"}, {"other_field", "other_value"}}

// storedFieldPrefix begins the name of the input for a field that the secret has. No field begins with it.
const storedFieldPrefix = "="

func otherSecretFields() []field {
	other := newSecretFields[1]
	return []field{{Name: other.name, Label: "Another field"}, {Name: other.value, Label: "Its value", Type: "secret"}}
}

func storeSecretAction() *action {
	return &action{name: "set", operation: "set-secret", label: "Store a secret", basis: secretBasis, do: setSecret,
		explain: "Job files name its fields, such as database#password. Stored values cannot be displayed.",
		fields: func(v *visit) ([]field, error) {
			first := newSecretFields[0]
			return append([]field{
				{Name: "secret", Locations: []string{"path"}, Label: "Name", Value: v.teamPrefix(), Required: true,
					Help: "Such as shop/database, for all jobs of the team shop, or shop/prod/database for those " +
						"of its stage prod."},
				{Name: first.name, Label: "Field", Required: true, Help: "Such as password."},
				{Name: first.value, Label: "Value", Type: "secret", Required: true},
			}, otherSecretFields()...), nil
		}}
}

// selectedSecret returns the name in the path, or else the one in the form. It is false unless that is a whole name.
func selectedSecret(v *visit, values url.Values) (name string, ok bool) {
	name = cmp.Or(v.secretName(), formName(values, "secret"))
	parts := strings.Split(name, "/")
	return name, (len(parts) == 2 || len(parts) == 3) && !slices.Contains(parts, "")
}

func secretBasis(v *visit, values url.Values) (subject, error) {
	name, ok := selectedSecret(v, values)
	if !ok {
		return subject{}, nil
	}
	secret, err := v.Secret(v.ctx(), name)
	if isTyped := v.secretName() == ""; isTyped && isNew(err) {
		return subject{}, nil
	}
	if err != nil {
		return subject{}, err
	}
	const maxUsersNamed = 5
	newest := secret.Versions[0]
	return subject{Name: "secret " + name, version: newest.At.String(), Facts: []fact{
		{"Version", fmt.Sprintf("%d by %s", newest.Version, newest.By)},
		{"Fields", strings.Join(newest.Fields, ", ")},
		{"Used by", english.ListFunc(secret.Users, maxUsersNamed, func(u api.SecretUser) string { return u.Job })},
	}}, nil
}

// soleTeam returns the visitor's team if they have a single grant, for one team, and otherwise "".
func (v *visit) soleTeam() string {
	if len(v.Who.Grants) != 1 || v.Who.Grants[0].Team == access.AllTeams {
		return ""
	}
	return v.Who.Grants[0].Team
}

// teamPrefix returns the beginning of a name in the visitor's sole team, or "".
func (v *visit) teamPrefix() string { return factIf(v.soleTeam() != "", v.soleTeam()+"/") }

// secretFields returns an input for each field of a secret, and those for another one.
func (v *visit) secretFields() ([]field, error) {
	secret, err := v.Secret(v.ctx(), v.secretName())
	if err != nil {
		return nil, err
	}
	var all []field
	for _, name := range secret.Versions[0].Fields {
		all = append(all, field{Name: storedFieldPrefix + name, Label: name, Type: "secret"})
	}
	all[len(all)-1].Help = "Empty fields keep their current values."
	return append(all, otherSecretFields()...), nil
}

// setSecret makes a new version of a secret with the values in a form.
func setSecret(v *visit, in submission) (result, error) {
	name, ok := selectedSecret(v, in.Values)
	if !ok {
		return result{}, fieldError{"secret", "write the name as team/name, or as team/stage/name"}
	}
	fields, err := secretValues(in.Values)
	if err != nil {
		return result{}, err
	}
	written, err := v.SetSecret(v.ctx(), name, api.SecretRequest{Fields: fields}, in.options())
	if err != nil {
		return result{}, err
	}
	return result{text: secretStoredMessage(written), next: pathOf("ui/secrets", name)}, nil
}

// secretValues returns the new values in a form, by field.
func secretValues(values url.Values) (map[string]string, error) {
	fields := map[string]string{}
	for input := range values {
		if name, ok := strings.CutPrefix(input, storedFieldPrefix); ok && values.Get(input) != "" {
			fields[name] = normalizeSecret(values.Get(input))
		}
	}
	for _, inputs := range newSecretFields {
		name, value := formName(values, inputs.name), normalizeSecret(values.Get(inputs.value))
		switch _, isRepeated := fields[name]; {
		case name == "" && value == "":
		case name == "":
			return nil, fieldError{inputs.name, "name the field of this value"}
		case value == "":
			return nil, fieldError{inputs.value, "enter the value of this field"}
		case isRepeated:
			return nil, fieldError{inputs.name, "this field has a value above already"}
		default:
			fields[name] = value
		}
	}
	if len(fields) == 0 {
		return nil, errors.New("type a new value")
	}
	return fields, nil
}

// normalizeSecret strips the trailing newline that a pasted single line often has.
func normalizeSecret(value string) string {
	if line := strings.TrimSuffix(value, "\n"); !strings.Contains(line, "\n") {
		return line
	}
	return value
}

// secretStoredMessage returns the message to show after a secret was set.
func secretStoredMessage(w *api.WrittenSecret) string {
	if !w.Changed {
		return fmt.Sprintf("%s had these values already, in version %d: nothing was changed.", w.Name, w.Version)
	}
	text := fmt.Sprintf("Stored %s (version %d).", w.Name, w.Version)
	if len(w.Users) > 0 {
		text += " The table below shows when jobs receive it."
	}
	return text
}
