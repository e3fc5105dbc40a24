package ui

import (
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/api/client"
)

func (s *Server) addTokenActions() {
	s.addActions("/ui/tokens", createTokenAction())
	s.addActions("/ui/tokens/{token}", &action{name: "revoke", operation: "revoke-token", label: "Revoke", danger: true,
		explain: "Requests with this token are rejected from now on.", basis: tokenBasis,
		warn: func(v *visit) []string {
			if v.isOwnToken() {
				return []string{"You are signed in with this token. Revoking it signs you out."}
			}
			return nil
		},
		do: func(v *visit, in submission) (result, error) {
			_, err := v.RevokeToken(v.ctx(), v.arg("token"), in.options())
			return result{text: "Revoked " + in.subject.Name + "."}, err
		}})
}

// isOwnToken reports whether the path names the token in use, which everybody may revoke.
func (v *visit) isOwnToken() bool { return v.arg("token") != "" && v.arg("token") == v.Who.ID }

func tokenBasis(v *visit, _ url.Values) (subject, error) {
	if v.isOwnToken() && !v.Who.Actions.Has("list-tokens") {
		return subject{Name: "your token", Facts: []fact{{"ID", v.Who.ID}, {"Name", v.Who.Name}}}, nil
	}
	all, err := readAll(func(cursor string, limit int) (*api.Page[api.Token], error) {
		return v.Tokens(v.ctx(), client.TokenFilter{Cursor: cursor, Limit: limit})
	})
	if err != nil {
		return subject{}, err
	}
	for _, t := range all {
		if t.ID != v.arg("token") {
			continue
		}
		name := "token " + t.ID
		if t.Description != "" {
			name = "the token “" + t.Description + "”"
		}
		return subject{Name: name, Facts: []fact{
			{"ID", t.ID}, {"Role", t.Role}, {"Team", t.Team}, {"For", describeStages(t.Stages)},
			{"Created by", t.CreatedBy}, {"State", t.State},
		}}, nil
	}
	return subject{}, notFound("There is no token " + v.arg("token") + ".")
}

// neverExpires is the lifetime of a token that is valid until it is revoked.
const neverExpires = "never"

func createTokenAction() *action {
	return &action{name: "create", operation: "create-token", label: "Create a token",
		explain:      "The token is shown once, on the next page.",
		needsNoBasis: "it adds a token, and changes none",
		fields: func(v *visit) ([]field, error) {
			days := api.DefaultTokenLife.Std() / (24 * time.Hour)
			return []field{
				{Name: "description", Label: "What it is for", Required: true},
				{Name: "team", Label: "Team", Value: v.soleTeam(), Required: true, Help: "* is all teams."},
				{Name: "role", Label: "Role", Type: "select", Options: access.Roles, Value: "deployer"},
				stagesField(),
				{Name: "expires_in", Label: "Expires after", Value: fmt.Sprintf("%dd", days), Required: true,
					Help: "Write it as 12h or 90d, or as " + neverExpires + "."},
			}, nil
		},
		do: createToken}
}

// maxTokenAttempts limits the lost responses after which one form still gets a token.
const maxTokenAttempts = 10

// createToken returns a token whose text the user will see. The API returns the text only once, so a token from a
// submission whose response was lost is replaced.
func createToken(v *visit, in submission) (result, error) {
	r := api.TokenRequest{Team: formName(in.Values, "team"), Role: in.Get("role"), Description: in.Get("description"),
		Stages: formList(in.Values, "stages"), NeverExpires: formName(in.Values, "expires_in") == neverExpires}
	if !r.NeverExpires {
		lifetime, err := formDuration(in.Values, "expires_in")
		if err != nil {
			return result{}, err
		}
		r.ExpiresIn = new(api.Duration(lifetime))
	}
	options := in.options()
	for range maxTokenAttempts {
		t, err := v.CreateToken(v.ctx(), r, options)
		switch {
		case err != nil:
			return result{}, err
		case t.Text != "":
			return result{text: "Created the token. Copy it now: it is not shown again.", token: t.Text}, nil
		case t.LastUsedAt != nil:
			return result{text: "This form has already created token " + t.ID + ", which is in use."}, nil
		}
		if _, err := v.RevokeToken(v.ctx(), t.ID, client.WriteOptions{}); err != nil {
			return result{}, err
		}
		options = in.optionsFor(t.ID)
	}
	return result{}, errors.New("this form was sent too often, and its tokens are revoked: open it again")
}
