package migrate

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/api/strict"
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
	for _, path := range secretPaths("", plain, masked) {
		j.AddNote(Decide, cmp.Or(origins[path], path), "%s", j.secretAdvice(path, variables[path]))
	}
}

// secretAdvice says how to move a secret out of a field. variable is "" unless the field is an entry of env.
func (j *Job) secretAdvice(path, variable string) string {
	team, stage, job := api.JobKey(j.Spec.Job).Split()
	stored := NormalizeName(stage + "-" + job) // a team's secrets have no stages
	const store = "store it with `perigee secret set %[1]s/%[2]s %[3]s=-`"
	switch {
	case variable != "":
		return fmt.Sprintf("looks like a secret: before you commit the file, "+store+", and replace the variable "+
			"with `secrets: {%[3]s: %[2]s#%[3]s}`", team, stored, variable)
	case strict.Within(path, "files"):
		return fmt.Sprintf("seems to have a secret: before you commit the file, "+store+", replace it with `secrets: "+
			"{%[3]s: {from: %[2]s#%[3]s, file: true}}`, and read `$PERIGEE_SECRETS/%[3]s`", team, stored, "config")
	case strict.Within(path, "artifacts"), strict.Within(path, "labels"), strict.Within(path, "balancer"):
		return "seems to have a secret, and cannot refer to a stored one: remove it before you commit the file"
	}
	return fmt.Sprintf("seems to have a secret: before you commit the file, "+store+", add `secrets: "+
		"{%[3]s: %[2]s#%[3]s}`, and use the variable in its place", team, stored, "PASSWORD")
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
	if plain.Text == masked.Text && !HasPassword(plain.Text) {
		return nil
	}
	isLiteral := strict.Within(path, "env") || strict.Within(path, "files") || !strings.Contains(plain.Text, "$")
	if isLiteral || hasLiteralSecret(plain.Text) {
		return []string{path}
	}
	return nil
}

// reference matches a variable, or the output of a command.
var reference = regexp.MustCompile(`\$(\w+|\{\w+\}|\([^()]*\))`)

// hasLiteralSecret reports whether a command has a secret itself, unlike `--password "$DB_PASSWORD"`.
func hasLiteralSecret(command string) bool {
	command = reference.ReplaceAllLiteralString(command, secret.Hidden)
	unquote := strings.NewReplacer(`"`, "", "'", "").Replace
	return unquote(secret.MaskText(command)) != unquote(command) || HasPassword(command)
}
