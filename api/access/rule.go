package access

import (
	"fmt"
	"regexp"
	"strings"
)

// Rule grants a role to OIDC subjects with a given claim value.
type Rule struct {
	// prefix and suffix are the text of the claim value around teamPlaceholder.
	prefix, suffix string
	hasPlaceholder bool
	grant          Grant // Team may be teamPlaceholder
}

// teamPlaceholder is the placeholder for a team in a Rule.
const teamPlaceholder = "{team}"

var validName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

// ParseRules parses rules of the form VALUE=ROLE:TEAM or VALUE=ROLE:TEAM:STAGE+STAGE, separated by
// semicolons or newlines. Examples: ops=admin:*, and {team}-devs=deployer:{team}:devel+staging.
func ParseRules(text string) ([]Rule, error) {
	var all []Rule
	for _, part := range strings.FieldsFunc(text, func(c rune) bool { return c == ';' || c == '\n' }) {
		part = strings.TrimSpace(part)
		if part == "" {
			continue
		}
		r, err := parseRule(part)
		if err != nil {
			return nil, fmt.Errorf("%q: %w", part, err)
		}
		all = append(all, r)
	}
	return all, nil
}

func parseRule(text string) (Rule, error) {
	at := strings.LastIndexByte(text, '=') // the last one, since a value such as CN=ops may contain =
	if at <= 0 {
		return Rule{}, fmt.Errorf("is not a rule: write it as VALUE=ROLE:TEAM or VALUE=ROLE:TEAM:STAGE+STAGE")
	}
	value, granted := strings.TrimSpace(text[:at]), strings.Split(text[at+1:], ":")
	if len(granted) < 2 || len(granted) > 3 {
		return Rule{}, fmt.Errorf("grants %q: write it as ROLE:TEAM or ROLE:TEAM:STAGE+STAGE", text[at+1:])
	}
	var r Rule
	var err error
	r.grant.Role, err = ParseRole(strings.TrimSpace(granted[0]))
	if err != nil {
		return Rule{}, err
	}
	r.grant.Team = strings.TrimSpace(granted[1])
	if t := r.grant.Team; t != AllTeams && t != teamPlaceholder && !validName.MatchString(t) {
		return Rule{}, fmt.Errorf("%q is not a team: it must be a team's name, * for all, or %s", t, teamPlaceholder)
	}
	if len(granted) == 3 {
		for _, stage := range strings.Split(granted[2], "+") {
			if stage = strings.TrimSpace(stage); !validName.MatchString(stage) {
				return Rule{}, fmt.Errorf("%q is not a stage", stage)
			}
			r.grant.Stages = append(r.grant.Stages, stage)
		}
	}
	r.prefix, r.suffix, r.hasPlaceholder = strings.Cut(value, teamPlaceholder)
	if strings.Contains(r.suffix, teamPlaceholder) {
		return Rule{}, fmt.Errorf("has %s twice in its value", teamPlaceholder)
	}
	return r, nil
}

// Grants applies rules to the claim values and teams of an OIDC subject. In a rule whose value contains
// {team}, the value determines the team. In other rules, {team} stands for each of teams.
func Grants(rules []Rule, values, teams []string) []Grant {
	var all []Grant
	for _, r := range rules {
		for _, v := range values {
			all = append(all, r.grants(v, teams)...)
		}
	}
	return all
}

func (r Rule) grants(value string, teams []string) []Grant {
	if r.hasPlaceholder {
		team, ok := strings.CutPrefix(value, r.prefix)
		team, ok2 := strings.CutSuffix(team, r.suffix)
		if !ok || !ok2 {
			return nil
		}
		teams = []string{team}
	} else if value != r.prefix {
		return nil
	}
	if r.grant.Team != teamPlaceholder {
		return []Grant{r.grant}
	}
	var all []Grant
	for _, team := range teams {
		if validName.MatchString(team) { // so that no team is called *
			all = append(all, Grant{Role: r.grant.Role, Team: team, Stages: r.grant.Stages})
		}
	}
	return all
}
