package scaffold

import (
	"cmp"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

var lineContinuation = lazyregexp.New(`\\[ \t]*\r?\n`)

// describeDockerfile describes the image that the user will build from a Dockerfile.
func (d *draft) describeDockerfile(name string) error {
	text, err := os.ReadFile(name)
	dir, absErr := filepath.Abs(filepath.Dir(name))
	if err = cmp.Or(err, absErr); err != nil {
		return err
	}
	d.nameAfter(filepath.Base(dir))
	d.Image = path.Base(d.Job) + ":dev"
	d.warnf("build the image first: docker build -t %s -f %s %s", d.Image, quoteShell(name), quoteShell(filepath.Dir(name)))
	d.addPorts(exposedPorts(string(text)))
	if len(d.Ports) > 0 {
		d.Kind = cmp.Or(d.Kind, "service")
	} else {
		d.warnf("the Dockerfile has no EXPOSE: `perigee init IMAGE` also finds the ports of its base image")
	}
	return nil
}

// exposedPorts returns the sorted EXPOSE ports of a Dockerfile's last stage.
func exposedPorts(dockerfile string) (ports []string) {
	variables, stages, stage := map[string]string{}, map[string][]string{}, ""
	for line := range strings.Lines(lineContinuation().ReplaceAllString(dockerfile, " ")) {
		words := strings.Fields(os.Expand(line, func(reference string) string {
			name, fallback, _ := strings.Cut(reference, ":-")
			return cmp.Or(variables[name], fallback, "$"+name)
		}))
		if len(words) < 2 {
			continue
		}
		switch strings.ToUpper(words[0]) {
		case "FROM":
			base := words[1]
			if strings.HasPrefix(base, "--") && len(words) > 2 { // --platform
				base = words[2]
			}
			stages[stage] = ports
			ports, stage = slices.Clone(stages[strings.ToLower(base)]), strings.ToLower(words[len(words)-1])
		case "EXPOSE":
			ports = append(ports, words[1:]...)
		case "ENV", "ARG":
			if len(words) == 3 && !strings.Contains(words[1], "=") {
				words = []string{words[1] + "=" + words[2]}
			}
			for _, word := range words {
				if name, value, ok := strings.Cut(word, "="); ok {
					variables[name] = strings.Trim(value, `"'`)
				}
			}
		}
	}
	slices.Sort(ports)
	return ports
}
