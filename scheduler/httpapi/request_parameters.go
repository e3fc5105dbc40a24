package httpapi

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humamux"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
)

// checkParameters is middleware that rejects unknown query parameters, and repetitions of single-valued ones.
func checkParameters(ctx huma.Context, next func(huma.Context)) {
	r, w := humamux.Unwrap(ctx)
	if problems := invalidParameters(ctx.Operation(), r.URL.Query()); len(problems) > 0 {
		p := invalidInput("", nil, "")
		p.Errors = problems
		p.withVersions(r).write(w)
		return
	}
	next(ctx)
}

func invalidParameters(op *huma.Operation, given url.Values) (problems []api.ProblemField) {
	known, lists := []string{}, map[string]bool{}
	for _, p := range op.Parameters {
		if p.In == "query" {
			known = append(known, p.Name)
			lists[p.Name] = p.Schema.Type == huma.TypeArray
		}
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		field, values, near := api.ProblemField{Location: "query." + name}, given[name], ""
		field.Unknown = !slices.Contains(known, name)
		if len(problems) < strict.MaxProblems { // the response lists no others
			near = strict.Nearest(name, known)
		}
		switch {
		case field.Unknown && near != "":
			field.Message = fmt.Sprintf("unknown query parameter: did you mean %q?", near)
		case field.Unknown && len(known) == 0:
			field.Message = "unknown query parameter: this route takes none"
		case field.Unknown:
			field.Message = "unknown query parameter: this route takes " + strings.Join(known, ", ")
		case len(values) > 1 && !lists[name]:
			field.Message, field.Value = "is given twice", strings.Join(values, ", ")
		default:
			continue
		}
		problems = append(problems, field)
	}
	return problems
}

// glob compiles a pattern of names, where * matches anything within one segment.
func glob(location, pattern string) (func(string) bool, error) {
	if _, err := path.Match(pattern, ""); errors.Is(err, path.ErrBadPattern) {
		return nil, invalidInput(location, pattern,
			"is not a pattern: * stands for any part of a name, ? for one character, [ab] for one of these")
	}
	if !strings.ContainsAny(pattern, `*?[\`) {
		return func(s string) bool { return s == pattern }, nil
	}
	return func(s string) bool { ok, _ := path.Match(pattern, s); return ok }, nil
}

// jobGlob compiles a pattern of jobs; "" matches all.
func jobGlob(pattern string) (func(string) bool, error) {
	if pattern == "" {
		return func(string) bool { return true }, nil
	}
	matches, err := glob("query.job", pattern)
	if err != nil {
		return nil, err
	}
	if err := api.CheckJobPattern(pattern); err != nil {
		return nil, invalidInput("query.job", pattern, "%v", err)
	}
	return matches, nil
}

// parseTypePatterns parses a comma-separated list of patterns of event types, and removes the types' prefix.
// Some may be for types that only a newer scheduler knows. If none matches a known type, it returns an
// error, since no event would ever match.
func parseTypePatterns(text string) ([]string, error) {
	var errs []error
	patterns := strict.Split(text)
	for i, pattern := range patterns {
		patterns[i] = strings.TrimPrefix(pattern, api.EventPrefix)
		if _, err := glob("query.type", patterns[i]); err != nil {
			return nil, err
		}
		if err := api.CheckEventPattern(patterns[i]); err != nil {
			errs = append(errs, invalidInput("query.type", pattern, "%v", err))
		}
	}
	if len(errs) > 0 && len(errs) == len(patterns) {
		return nil, errs[0]
	}
	return patterns, nil
}
