package interpreter

import (
	"reflect"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// boundFunction names the function that converts loop bounds. It is not a valid identifier, so
// scripts cannot call it.
const boundFunction = "for i = a, b"

var loop = reflect.TypeFor[ast.NumberForStmt]()

// convertBounds rewrites numeric for loops to convert their bounds to numbers. Redis's Lua accepts
// string bounds, and Redisson's scripts rely on that.
func convertBounds(chunk []ast.Stmt) { visit(reflect.ValueOf(chunk)) }

func visit(v reflect.Value) {
	switch v.Kind() {
	case reflect.Interface, reflect.Pointer:
		if !v.IsNil() {
			visit(v.Elem())
		}
	case reflect.Slice:
		for i := range v.Len() {
			visit(v.Index(i))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				visit(v.Field(i))
			}
		}
		if v.Type() == loop {
			l := v.Addr().Interface().(*ast.NumberForStmt)
			for _, e := range []*ast.Expr{&l.Init, &l.Limit, &l.Step} {
				if *e != nil {
					*e = calling(boundFunction, l, *e)
				}
			}
		}
	default: // a leaf of the syntax tree
	}
}

// calling wraps an expression in a function call.
func calling(function string, at ast.PositionHolder, argument ast.Expr) ast.Expr {
	name := &ast.IdentExpr{Value: function}
	call := &ast.FuncCallExpr{Func: name, Args: []ast.Expr{argument}, AdjustRet: true}
	for _, e := range []ast.PositionHolder{name, call} {
		e.SetLine(at.Line())
		e.SetLastLine(at.LastLine())
	}
	return call
}

// bound converts a loop bound with tonumber.
func (r *run) bound(l *lua.LState) int {
	v := l.Get(1)
	l.SetTop(0)
	l.Push(r.entry(0, "tonumber"))
	l.Push(v)
	l.Call(1, 1)
	if l.Get(-1) == lua.LNil {
		l.RaiseError("'for' limit must be a number")
	}
	return 1
}
