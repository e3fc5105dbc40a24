package migrate

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/passwords"
)

// ReportSecrets asks for a decision on each field of the job that seems to have a secret. The subject of a note is the
// field's path in the job file, unless origins has the old scheduler's path for it.
func (j *Job) ReportSecrets(origins map[string]string) {
	plain, masked := treeOf(*j.Spec), treeOf(j.Spec.WithoutSecrets())
	if plain == nil || masked == nil {
		return // writing the file reports the error
	}
	variables := map[string]string{}
	for name := range j.Spec.Env {
		variables[strict.Join("env", name)] = name
	}
	advised := map[string]bool{}
	for _, path := range secretPaths("", plain, masked) {
		j.AddNote(Decide, cmp.Or(origins[path], path), "%s", j.secretAdvice(path, variables[path], advised))
	}
}

// secretAdvice says how to move a secret out of a field. variable is "" unless the field is an entry of env. advised
// has the names that the advice for other fields has taken.
func (j *Job) secretAdvice(path, variable string, advised map[string]bool) string {
	team, stage, job := api.JobKey(j.Spec.Job).Split()
	stored := api.NormalizeName(stage + "-" + job) // a team's secrets have no stages
	const (
		store     = "before you commit the file, store it with `perigee secret set %[1]s/%[2]s %[3]s=-`, "
		toSecrets = " to `secrets` (create `secrets` if missing)"
		addValue  = "add the entry `%[3]s: %[2]s#%[3]s`" + toSecrets
		addFile   = "add the entry `%[3]s: {from: %[2]s#%[3]s, file: true}`" + toSecrets
	)
	switch {
	case variable != "":
		return fmt.Sprintf("looks like a secret: "+store+addValue+", and remove the variable", team, stored, variable)
	case strict.Within(path, "files"):
		return fmt.Sprintf("seems to have a secret: "+store+addFile+", and read `$PERIGEE_SECRETS/%[3]s` in its place",
			team, stored, j.claimSecretName("config", advised))
	case strict.Within(path, "artifacts"), strict.Within(path, "labels"), strict.Within(path, "balancer"):
		return "seems to have a secret, and cannot refer to a stored one: remove it before you commit the file"
	}
	return fmt.Sprintf("seems to have a secret: "+store+addValue+", and use the variable in its place",
		team, stored, j.claimSecretName("PASSWORD", advised))
}

// claimSecretName returns a name that no variable or secret of the job has, and adds it to advised.
func (j *Job) claimSecretName(base string, advised map[string]bool) string {
	name := base
	for n := 2; ; n++ {
		_, isVariable := j.Spec.Env[name]
		_, isSecret := j.Spec.Secrets[name]
		if !isVariable && !isSecret && !advised[name] {
			advised[name] = true
			return name
		}
		name = fmt.Sprintf("%s_%d", base, n)
	}
}

func treeOf(s api.Spec) *strict.Node {
	text, err := s.Canonical()
	if err != nil {
		return nil
	}
	tree, _ := strict.ParseJSON(text) // nil after an error
	return tree
}

// secretPaths returns the paths at which masking changes a spec, and those of arguments with a secret.
func secretPaths(path string, plain, masked *strict.Node) (paths []string) {
	for _, f := range plain.Fields {
		isBinary := f.Name == "base64" && strict.Within(path, "files") // masked whatever it has
		if other := masked.Field(f.Name); other != nil && !isBinary {
			paths = append(paths, secretPaths(strict.Join(path, f.Name), f.Value, other)...)
		}
	}
	var words []string
	for i, item := range plain.Items {
		paths = append(paths, secretPaths(strict.Index(path, i), item, masked.Items[i])...)
		words = append(words, item.Text)
	}
	isArguments := strings.HasSuffix(path, "args") || strings.HasSuffix(path, "entrypoint")
	if isArguments && len(paths) == 0 && hasLiteralSecret(strings.Join(words, " ")) { // --password, and then its value
		return []string{path}
	}
	if !plain.Scalar() {
		return paths
	}
	if name, isVariable := strings.CutPrefix(path, "env."); isVariable {
		if LooksSecret(name, plain.Text) {
			return []string{path}
		}
		return nil
	}
	if plain.Text == masked.Text && !passwords.InText(plain.Text) {
		return nil
	}
	isLiteral := strict.Within(path, "env") || strict.Within(path, "files") || !strings.Contains(plain.Text, "$")
	if isLiteral || hasLiteralSecret(plain.Text) {
		return []string{path}
	}
	return nil
}

// hasLiteralSecret reports whether a command has a secret itself, unlike `--password "$DB_PASSWORD"`.
func hasLiteralSecret(command string) bool {
	command = passwords.HideReferences(command)
	unquote := strings.NewReplacer(`"`, "", "'", "").Replace
	return unquote(secret.MaskText(command)) != unquote(command) || passwords.InText(command)
}
