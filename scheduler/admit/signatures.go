package admit

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/api/strict"
)

// RequiresSignatures reports whether the job with these names may only run what is signed.
func (p *Policy) RequiresSignatures(names ...string) bool {
	return slices.ContainsFunc(p.Signed, func(pattern string) bool { return matches(pattern, names...) })
}

// requiredSignatures demands a verified signature for each image and artifact, so it also rejects those that nobody has
// looked up.
func requiredSignatures(c *checker, u *Unit) (fields []api.ProblemField) {
	if !c.policy.RequiresSignatures(u.Names()...) {
		return nil
	}
	signed := u.signed()
	require := func(location, value string) {
		if signed[location] {
			return
		}
		why := "has no verified signature"
		if i := slices.IndexFunc(u.Unsigned, func(f api.ProblemField) bool { return f.Location == location }); i >= 0 {
			why = u.Unsigned[i].Message
		}
		fields = append(fields, problem(location, value, "%s; this job may only run what is signed (signatures.required)", why)...)
	}
	for _, p := range u.Spec.InImages() {
		require(p.Path, *p.Image)
	}
	for i, a := range u.Spec.Artifacts {
		require(strict.Index("artifacts", i), secret.URL(a.URI))
	}
	// Another job can be deployed again at any time, so it has to be under the same rule.
	for name, t := range tasksOf(u.Spec) {
		if t.Run != "" && !c.policy.RequiresSignatures(t.Run) {
			fields = append(fields, problem(strict.Join("tasks", name)+".run", t.Run,
				"%s may run unsigned code, and this workflow may not: an operator adds the job to signatures.required", t.Run)...)
		}
	}
	return fields
}
