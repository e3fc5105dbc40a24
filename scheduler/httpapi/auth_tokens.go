package httpapi

import (
	"cmp"
	"context"
	"crypto/subtle"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// initTokenOp is the operation whose body has a code that somebody might guess.
const initTokenOp = "init-token"

// tokenHandlers handles operations on tokens.
type tokenHandlers struct{ *handlerDeps }

// tokenOf returns the API's form of a token.
func tokenOf(t *record.Token, now int64) api.Token {
	out := api.Token{
		ID: t.Id, Team: t.Team, Role: t.Role, Stages: t.Stages, Description: t.Description, State: api.TokenActive,
		CreatedAt: millis(t.CreatedAt), CreatedBy: t.CreatedBy, ExpiresAt: record.OptionalTime(t.ExpiresAt),
		RevokedAt: record.OptionalTime(t.RevokedAt), RevokedBy: t.RevokedBy,
		LastUsedAt: record.OptionalTime(t.LastUsedAt), LastUsedFrom: t.LastUsedFrom,
	}
	switch {
	case t.RevokedAt != 0:
		out.State = api.TokenRevoked
	case t.ExpiresAt != 0 && t.ExpiresAt <= now:
		out.State = api.TokenExpired
	}
	return out
}

type listTokensInput struct {
	ReadParams
	Paging
	Team  string `query:"team" doc:"Team that the tokens are for; * for those of all teams"`
	State string `query:"state" enum:"active,expired,revoked" doc:"State of the tokens"`
}

// listTokens lists the tokens that the caller may revoke.
func (s tokenHandlers) listTokens(
	ctx context.Context, v *engine.View, in *listTokensInput,
) (*opResponse[api.Page[api.Token]], error) {
	c, now := callerOf(ctx), time.Now().UnixMilli()
	return page(in.Paging, func(from string, yield func(string, *record.Token) bool) {
		v.Tokens(from, func(t *record.Token) bool { return yield(t.Id, t) })
	}, func(t *record.Token) (api.Token, bool) {
		out := tokenOf(t, now)
		if out.State == api.TokenActive {
			out.Actions = api.Actions{"revoke-token"}
		}
		return out, (in.Team == "" || in.Team == t.Team) && (in.State == "" || in.State == out.State) &&
			c.mayAdminister(t.Team, t.Stages)
	})
}

func (s tokenHandlers) writeToken(ctx context.Context, op core.Op, text string) (*opResponse[api.WrittenToken], error) {
	result, v, err := s.execute(ctx, op)
	if err != nil {
		return nil, err
	}
	created := result.Created && !result.Repeated
	out := replyToWrite(result, created, api.WrittenToken{
		Token: api.Token{ID: result.Token}, Changed: result.Changed, Warnings: result.Warnings,
	})
	if t := v.Token(result.Token); t != nil {
		out.Body.Token = tokenOf(t, time.Now().UnixMilli())
	}
	if created {
		out.Body.Warnings = append(out.Body.Warnings, scopeWarnings(v, out.Body.Team, out.Body.Stages)...)
		out.Body.Text = text
	}
	return out, nil
}

func (s tokenHandlers) createToken(
	ctx context.Context, _ *struct{}, req *api.TokenRequest,
) (*opResponse[api.WrittenToken], error) {
	rec, err := tokenRecord(req, time.Now())
	if err != nil {
		return nil, err
	}
	if c := callerOf(ctx); !c.mayAdminister(rec.Team, rec.Stages) {
		return nil, c.forbidden("this requires %s",
			access.Grant{Role: access.Admin, Team: rec.Team, Stages: rec.Stages})
	}
	text := generateToken(rec)
	return s.writeToken(ctx, core.CreateToken{Token: rec}, text)
}

// generateToken sets a new id and hash in a token, and returns its secret text.
func generateToken(t *record.Token) (text string) {
	t.Id, text = access.NewToken()
	t.Hash = access.HashToken(text)
	return text
}

// tokenRecord validates a request for a token and returns its record.
func tokenRecord(req *api.TokenRequest, now time.Time) (*record.Token, error) {
	var r bodyValidator
	field := func(at string, value any, message string) {
		r.addField("", api.ProblemField{Location: at, Value: value, Message: message})
	}
	if req.Role == "" {
		field("role", nil, "is missing: it must be one of "+strings.Join(access.Roles, ", "))
	} else if _, err := access.ParseRole(req.Role); err != nil {
		field("role", req.Role, err.Error())
	}
	if req.Team != access.AllTeams && !nameSegment().MatchString(req.Team) {
		field("team", req.Team, "must be a team's name, or * for all teams")
	}
	const maxStages = 32
	if len(req.Stages) > maxStages {
		field("stages", len(req.Stages), "are too many: name at most 32, or none for all")
	}
	for i, stage := range req.Stages {
		if !nameSegment().MatchString(stage) {
			field("stages", stage, "must be stages' names")
		} else if slices.Contains(req.Stages[:i], stage) {
			field("stages", stage, "is named twice")
		}
	}
	if err := checkPrintable(req.Description); err != "" {
		field("description", nil, err)
	}
	ttl := api.DefaultTokenLife
	switch d := req.ExpiresIn; {
	case d != nil && req.NeverExpires:
		field("expires_in", d, "cannot be combined with never_expires: leave one out")
	case d != nil && (d.Std() < time.Minute || d.Std() > 10*365*24*time.Hour):
		field("expires_in", d, "must be from 1m to 87600h, which is ten years")
	case d != nil:
		ttl = *d
	}
	if err := r.err(); err != nil {
		return nil, err
	}
	t := &record.Token{Team: req.Team, Role: req.Role, Stages: req.Stages, Description: req.Description}
	if !req.NeverExpires {
		t.ExpiresAt = now.Add(ttl.Std()).UnixMilli()
	}
	return t, nil
}

// checkPrintable returns why a line of text cannot be displayed, or "".
func checkPrintable(s string) string {
	if len(s) > maxText {
		return "is too long: at most 255 bytes are allowed"
	}
	if !utf8.ValidString(s) || slices.ContainsFunc([]rune(s), func(c rune) bool { return !unicode.IsPrint(c) }) {
		return "has a character that cannot be printed"
	}
	return ""
}

// initToken creates the first token for a caller who has the code.
func (s tokenHandlers) initToken(
	ctx context.Context, _ *struct{}, req *api.InitRequest,
) (*opResponse[api.WrittenToken], error) {
	if err := checkPrintable(req.Description); err != "" {
		return nil, invalidInput("body.description", nil, "%s", err)
	}
	if s.InitCode == "" || subtle.ConstantTimeCompare([]byte(req.Code), []byte(s.InitCode)) != 1 {
		return nil, newProblem(http.StatusForbidden,
			"the code is not the one that the leading scheduler wrote to its log").withKind("forbidden")
	}
	rec := &record.Token{
		Team: access.AllTeams, Role: access.Admin.String(), Description: cmp.Or(req.Description, "first token"),
	}
	text := generateToken(rec)
	return s.writeToken(ctx, core.InitToken{Token: rec}, text)
}

func (s tokenHandlers) revokeToken(ctx context.Context, in *TokenPath) (*opResponse[api.WrittenToken], error) {
	return s.writeToken(ctx, core.RevokeToken{ID: in.Token}, "")
}

// logInitCode logs how to create the first token whenever this scheduler becomes leader without any. It
// returns when a token exists or the server stops.
func (s tokenHandlers) logInitCode() {
	if s.Access == nil {
		return
	}
	warned := false
	for v := s.Scheduler.View(); s.ctx.Err() == nil; {
		hasToken := false
		v.Tokens("", func(*record.Token) bool { hasToken = true; return false })
		switch {
		case hasToken:
			return
		case !v.Leads:
			warned = false
		case !warned && s.Access.InitCodeKnown:
			warned = true
			s.Log.Warn("there is no token yet: `perigee token init` makes the first, with access.init_code")
		case !warned:
			warned = true
			s.Log.Warn("there is no token yet: `perigee token init` makes the first, with this code",
				"code", s.InitCode)
		}
		next, err := s.Scheduler.WaitIndex(s.ctx, v.Index+1)
		if err != nil {
			return
		}
		v = next
	}
}
