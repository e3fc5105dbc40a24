package compose

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v4"
)

// references are the files that compose-go opens itself, because a Compose file includes or extends them.
type references struct{ composeFiles, envFiles []string }

// scalarsAt returns the values at the paths below a node, which have the syntax of textFields.
func scalarsAt(root *yaml.Node, paths ...string) (values []string) {
	for _, path := range paths {
		walk(root, strings.Split(path, "."), nil, func(_ []string, n *yaml.Node) {
			if n.Kind == yaml.ScalarNode {
				values = append(values, n.Value)
			}
		})
	}
	return values
}

// add adds the references of a Compose file.
func (r *references) add(root *yaml.Node) {
	r.composeFiles = append(r.composeFiles, scalarsAt(root, "*.*.extends.file")...)
	walk(root, []string{"include", "*"}, nil, func(_ []string, n *yaml.Node) {
		paths, envFiles := scalarsAt(n, "path", "path.*"), scalarsAt(n, "env_file", "env_file.*")
		if n.Kind == yaml.ScalarNode {
			paths = []string{n.Value}
		}
		if len(envFiles) == 0 && len(paths) > 0 {
			dir := cmp.Or(append(scalarsAt(n, "project_directory"), filepath.Dir(paths[0]))...)
			envFiles = []string{filepath.Join(dir, ".env")}
		}
		r.composeFiles, r.envFiles = append(r.composeFiles, paths...), append(r.envFiles, envFiles...)
	})
}

// checkReferences records the secrets in referenced files, and the values that change in them. It leaves it to the
// loader to report a file that is missing or invalid.
func (p *project) checkReferences(dir string, r references, seen map[string]bool) error {
	resolve := func(name string) string {
		name, _ = template.Substitute(name, types.Mapping(p.variables.values).Resolve)
		if filepath.IsAbs(name) {
			return name
		}
		return filepath.Join(dir, name)
	}
	for _, name := range r.composeFiles {
		name = resolve(name)
		if seen[name] {
			continue
		}
		seen[name] = true
		content, err := readText(name)
		if err != nil {
			continue
		}
		p.variables.public.Write(content)
		values, inner := p.scan(content)
		for _, u := range values {
			p.reportConverted(name, u)
		}
		if err := p.checkReferences(filepath.Dir(name), inner, seen); err != nil {
			return err
		}
	}
	for _, name := range r.envFiles {
		if err := p.checkIncludedEnvFile(resolve(name)); err != nil {
			return err
		}
	}
	return nil
}

// checkIncludedEnvFile rejects a file that compose-go would misread, since it offers no way to decode it first.
func (p *project) checkIncludedEnvFile(name string) error {
	if _, err := readText(name); err != nil {
		return nil
	}
	data, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	isUTF16 := bytes.Contains(data, []byte{0})
	if hasLoneCR := bytes.Count(data, []byte("\r")) > bytes.Count(data, []byte("\r\n")); isUTF16 || hasLoneCR {
		return fmt.Errorf("%s has the variables of an included project, so it must be UTF-8 with LF or CRLF at the "+
			"ends of lines: save it that way", name)
	}
	_ = p.variables.readFile(name, map[string]string{}) // it may require variables of the project that includes it
	return nil
}
