package marathon

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

var (
	portVariable   = lazyregexp.New(`^PORT(_\w*)?$`)
	notInVariables = lazyregexp.New(`\W+`)
)

func variableName(text string) string {
	return strings.ToUpper(notInVariables().ReplaceAllString(text, "_"))
}

func (b *builder) unsetVariable(name string) {
	delete(b.Spec.Env, name)
	delete(b.Spec.EnvTemplates, name)
	delete(b.Spec.Secrets, name)
}

func (b *builder) setLiteral(name, text string) {
	b.unsetVariable(name)
	migrate.Put(&b.Spec.Env, name, text)
}

func (b *builder) setTemplate(name, text string) {
	b.unsetVariable(name)
	if text != "$("+name+")" {
		migrate.Put(&b.Spec.EnvTemplates, name, text)
	}
}

func (b *builder) addEnv(env value) {
	for name, v := range env.fields {
		b.addVariable(name, v)
	}
}

// addVariable sets a variable of the definition: a text, or a reference to a secret.
func (b *builder) addVariable(name string, v value) {
	if !v.isObject() {
		b.addText(name, v.text(), v)
	} else if err := api.CheckVariable(name); err != nil {
		b.note(migrate.Missing, v, "is left out: %v", err)
	} else {
		b.unsetVariable(name)
		migrate.Put(&b.Spec.Secrets, name, api.Secret{From: b.secretSource(v.get("secret"))})
	}
}

func (b *builder) addText(name, text string, from value) {
	switch err := api.CheckVariable(name); {
	case portVariable().MatchString(name) && api.FillTemplate(text, nil) == text: // templates have no escape
		b.setTemplate(name, text)
	case portVariable().MatchString(name):
		b.note(migrate.Missing, from, "is left out: `env_templates` would fill in the $(…) in its value")
	case err != nil:
		b.note(migrate.Missing, from, "is left out: %v", err)
	default:
		b.setLiteral(name, text)
		migrate.Put(&b.origins, strict.Join("env", name), from.path)
	}
}

// secretSource returns where Perigee will store the secret that ref names.
func (b *builder) secretSource(ref value) string {
	source := b.secrets.child(ref.text(), b.secrets.node.Field(ref.text())).get("source")
	if source.text() == "" {
		ref.failf("names no secret: add %s", source.path)
	}
	name := b.importer.secretName(source.text())
	b.note(migrate.Decide, source, "store the value of %s: `perigee secret set %s/%s value=-`",
		source.text(), api.JobKey(b.Spec.Job).Team(), name)
	return name + "#value"
}

// secretName returns a name for a path in DC/OS's store, and different ones for db/key and db_key.
func (im *importer) secretName(source string) string {
	name := jobName(source)
	for n := 2; im.secretSources[name] != "" && im.secretSources[name] != source; n++ {
		name = jobName(source + "-" + strconv.Itoa(n))
	}
	migrate.Put(&im.secretSources, name, source)
	return name
}

func (b *builder) setTaskVariables() {
	b.setTemplate("HOST", "$(PERIGEE_HOST)")
	b.setTemplate("MESOS_TASK_ID", "$(PERIGEE_TASK)")
}

// setAppVariables follows Marathon's TaskBuilder.taskContextEnv.
func (b *builder) setAppVariables(app value, moreLabels ...value) {
	b.setLiteral("MARATHON_APP_ID", b.From)
	b.setTemplate("MARATHON_APP_VERSION", "$(PERIGEE_DEPLOY)")
	if version := app.get("version").text(); version != "" {
		b.setLiteral("MARATHON_APP_VERSION", version)
	}
	if b.isDocker() {
		b.setLiteral("MARATHON_APP_DOCKER_IMAGE", b.Spec.Image)
	}
	const prefix, marathonLimit = "MARATHON_APP_LABEL_", 512
	names := map[string]bool{}
	for _, labels := range append([]value{app.get("labels")}, moreLabels...) {
		for name, label := range labels.fields {
			if name = variableName(name); len(label.text()) < marathonLimit && api.CheckVariable(prefix+name) == nil {
				names[name] = true
				b.setLiteral(prefix+name, label.text())
			}
		}
	}
	b.setLiteral("MARATHON_APP_LABELS", strings.Join(slices.Sorted(maps.Keys(names)), " "))
}

func (b *builder) setResourceVariables(prefix string, v value) {
	b.setLiteral(prefix+"CPUS", javaDouble(v.get("cpus").number(marathonAmounts.cpus)))
	b.setLiteral(prefix+"MEM", javaDouble(v.get("mem").number(marathonAmounts.mem)))
	b.setLiteral(prefix+"DISK", javaDouble(v.get("disk").number(0)))
	b.setLiteral(prefix+"GPUS", strconv.Itoa(v.get("gpus").integer(0)))
}

// javaDouble formats 128 as 128.0, from which scripts cut the fraction.
func javaDouble(n float64) string {
	text := strconv.FormatFloat(n, 'f', -1, 64)
	if !strings.Contains(text, ".") {
		text += ".0"
	}
	return text
}

// setPortVariables follows Marathon's EnvironmentHelper.portsEnv: all have the agent's port, if there was one.
func (b *builder) setPortVariables() {
	var assigned, generated []string
	for i, p := range b.ports {
		number := b.hostPort(p)
		if !p.isInternal {
			assigned = append(assigned, number)
		} else if number = p.listenPort(); p.declared == 0 {
			generated = append(generated, number)
		}
		b.setTemplate("PORT"+strconv.Itoa(i), number)
		if p.declared != 0 {
			b.setTemplate("PORT_"+strconv.Itoa(p.declared), number)
		}
		if p.oldName != "" {
			name := "PORT_" + variableName(p.oldName)
			b.setTemplate(name, number)
			switch old := "PORT_" + strings.ToUpper(p.oldName); {
			case old == name:
			case b.Spec.Command == "" && api.CheckVariable("_"+old) == nil: // a shell may drop one such as PORT_A-B
				b.setTemplate(old, number)
			default:
				b.note(migrate.Changed, p.from.get("name"), "the variable %s becomes %s", old, name)
			}
		}
	}
	if all := append(assigned, generated...); len(all) > 0 {
		b.setTemplate("PORT", all[0])
		b.setTemplate("PORTS", strings.Join(all, ","))
	}
}
