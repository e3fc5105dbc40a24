package ui

import (
	"fmt"
	"html/template"
)

// button returns a link to an action on the object at a path, if the visitor may perform it.
func (f *frame) button(name, route, path string) (template.HTML, error) {
	for _, a := range f.V.ui.actions[route] {
		if a.name != name {
			continue
		}
		if !f.V.May(a.operation, jobOfPath(path)) {
			return "", nil
		}
		return template.HTML(fmt.Sprintf(`<a class="button" href="%s" data-dialog>%s</a>`,
			template.HTMLEscapeString(path+"/do/"+name), template.HTMLEscapeString(a.label))), nil
	}
	return "", fmt.Errorf("there is no action %s of %s", name, route)
}
