package sim

import (
	"fmt"
	"slices"
	"strings"
)

// Script reproduces a failure step by step, even after the weights of the random choices have changed.
// Its text has one line per setting and step. A # starts a comment.
type Script struct {
	Seed     uint64
	Agents   int
	Mutant   Mutant
	Steps    []Choice
	Features []Feature
}

// Options returns the options that replay the script.
func (s Script) Options() Options {
	steps := s.Steps
	if steps == nil {
		steps = []Choice{}
	}
	return Options{Seed: s.Seed, Agents: s.Agents, Mutant: s.Mutant, Features: s.Features, Script: steps}
}

// Text returns the script in the format of ParseScript. desc describes the failure, and remarks describe the steps.
func (s Script) Text(desc string, remarks map[int]string) string {
	var b strings.Builder
	for line := range strings.Lines(desc) {
		fmt.Fprintf(&b, "# %s\n", strings.TrimSpace(line))
		break
	}
	fmt.Fprintf(&b, "seed %d\nagents %d\n", s.Seed, s.Agents)
	if s.Mutant != MutantNone {
		fmt.Fprintf(&b, "mutant %s\n", s.Mutant)
	}
	for line := range slices.Chunk(s.Features, 8) {
		fmt.Fprintln(&b, "features", strings.Trim(fmt.Sprint(line), "[]"))
	}
	for _, c := range s.Steps {
		line := fmt.Sprintf("%d %s", c.Step, c.Action)
		if r := remarks[c.Step]; r != "" {
			line = fmt.Sprintf("%-28s # %s", line, r)
		}
		b.WriteString(line + "\n")
	}
	return b.String()
}

// ParseScript reads a script. Errors name the line.
func ParseScript(text string) (Script, error) {
	var s Script
	n := 0
	for line := range strings.Lines(text) {
		n++
		line, _, _ = strings.Cut(line, "#")
		first, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		rest = strings.TrimSpace(rest)
		var err error
		switch first {
		case "":
		case "seed":
			_, err = fmt.Sscan(rest, &s.Seed)
		case "agents":
			_, err = fmt.Sscan(rest, &s.Agents)
		case "features":
			for _, name := range strings.Fields(rest) {
				s.Features = append(s.Features, Feature(name))
				if !slices.Contains(allFeatures(), Feature(name)) {
					err = fmt.Errorf("there is no feature %q", name)
				}
			}
		case "mutant":
			s.Mutant = Mutant(rest)
		default:
			c := Choice{Action: rest}
			if _, err = fmt.Sscan(first, &c.Step); err == nil && actionNamed(rest).do == nil {
				err = fmt.Errorf("there is no action %q", rest)
			}
			s.Steps = append(s.Steps, c)
		}
		if err != nil {
			return Script{}, fmt.Errorf("line %d: %w", n, err)
		}
	}
	return s, nil
}
