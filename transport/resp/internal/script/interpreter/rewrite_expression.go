package interpreter

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/yuin/gopher-lua/ast"
)

// expressions rewrites a list in place, and returns it.
func (w *rewriter) expressions(all []ast.Expr) []ast.Expr {
	for i, e := range all {
		all[i] = w.expression(e)
	}
	return all
}

func (w *rewriter) expression(expression ast.Expr) ast.Expr {
	if n, is := constant(expression); is {
		w.hasZero = w.hasZero || n == 0 && !math.Signbit(n)
		w.hasNegativeZero = w.hasNegativeZero || n == 0 && math.Signbit(n)
		return at(expression, &ast.NumberExpr{Value: strconv.FormatFloat(n, 'e', -1, 64)})
	}
	switch e := expression.(type) {
	case *ast.NumberExpr:
		w.invalid(e, "malformed number")
	case *ast.Comma3Expr:
		if !w.isVariadic {
			w.invalid(e, "cannot use '...' outside a vararg function")
		}
	case *ast.AttrGetExpr:
		w.operands(&e.Object, &e.Key)
	case *ast.FuncCallExpr:
		if isPublish(e) && w.passedOn != e && w.err == nil {
			w.err = refusal("using the result of PUBLISH, because no node can count all subscribers")
		}
		w.operands(&e.Func, &e.Receiver)
		w.expressions(e.Args)
	case *ast.LogicalOpExpr:
		return w.logical(e)
	case *ast.RelationalOpExpr:
		w.operands(&e.Lhs, &e.Rhs)
	case *ast.UnaryMinusOpExpr:
		return calling(e, opNegate, w.expression(e.Expr))
	case *ast.UnaryNotOpExpr:
		w.operands(&e.Expr)
	case *ast.UnaryLenOpExpr:
		return calling(e, opLength, w.expression(e.Expr))
	case *ast.StringConcatOpExpr:
		return w.concatenation(e)
	case *ast.ArithmeticOpExpr:
		return w.arithmetic(e)
	case *ast.TableExpr:
		return w.constructor(e)
	case *ast.FunctionExpr:
		w.function(e)
	}
	return expression
}

// isPublish reports whether a call is redis.call('publish', channel, message), or the same with
// redis.pcall or with a variable: many scripts give redis.call a shorter name.
func isPublish(e *ast.FuncCallExpr) bool {
	if len(e.Args) < 2 || !isText(e.Args[0], "publish") {
		return false
	}
	if function, is := e.Func.(*ast.AttrGetExpr); is {
		return isText(function.Key, "call") || isText(function.Key, "pcall")
	}
	return true
}

func isText(e ast.Expr, text string) bool {
	s, is := e.(*ast.StringExpr)
	return is && strings.EqualFold(s.Value, text)
}

func (w *rewriter) operands(all ...*ast.Expr) {
	for _, e := range all {
		if *e != nil {
			*e = w.expression(*e)
		}
	}
}

// constant returns the value of an expression that Lua computes when it compiles the script.
func constant(expression ast.Expr) (n float64, is bool) {
	switch e := expression.(type) {
	case *ast.NumberExpr:
		return parseNumber(e.Value)
	case *ast.UnaryMinusOpExpr:
		n, is = constant(e.Expr)
		return -n, is
	case *ast.ArithmeticOpExpr:
		b, isRight := constant(e.Rhs)
		if !isRight {
			return 0, false
		}
		a, isLeft := constant(e.Lhs)
		if !isLeft || b == 0 && e.Operator == "/" {
			return 0, false
		}
		n, is = operators[e.Operator].compute(a, b)
		return n, is && !math.IsNaN(n)
	}
	return 0, false
}

// logical turns "true and x" and "nil or x" into x, as Lua does. That shows if x is a local
// variable: see isLocal.
func (w *rewriter) logical(e *ast.LogicalOpExpr) ast.Expr {
	w.operands(&e.Lhs, &e.Rhs)
	if isTrue, isKnown := truthOf(e.Lhs); isKnown && isTrue == (e.Operator == "and") {
		return firstResult(e.Rhs)
	}
	return e
}

// truthOf returns whether a rewritten expression counts as true, if Lua knows that when it
// compiles.
func truthOf(expression ast.Expr) (isTrue, isKnown bool) {
	switch e := expression.(type) {
	case *ast.NilExpr, *ast.FalseExpr:
		return false, true
	case *ast.TrueExpr, *ast.NumberExpr, *ast.StringExpr:
		return true, true
	case *ast.UnaryNotOpExpr:
		isTrue, isKnown = truthOf(e.Expr)
		return !isTrue, isKnown
	}
	return false, false
}

func (w *rewriter) function(e *ast.FunctionExpr) {
	w.closures++
	w.scope = &scope{outer: w.scope, locals: slices.Clone(e.ParList.Names), isVariadic: e.ParList.HasVargs}
	if w.isVariadic {
		w.locals = append(w.locals, "arg")
	}
	e.Stmts = w.block(e.Stmts)
	w.scope = w.outer
}

// concatenation turns a .. b .. c into one call.
func (w *rewriter) concatenation(e *ast.StringConcatOpExpr) ast.Expr {
	var parts []ast.Expr
	for rest, more := e, true; more; {
		parts = append(parts, rest.Lhs)
		last := rest.Rhs
		rest, more = last.(*ast.StringConcatOpExpr)
		if !more {
			parts = append(parts, last)
		}
	}
	return calling(e, opConcatenate, w.expressions(parts)...)
}

func (w *rewriter) arithmetic(e *ast.ArithmeticOpExpr) ast.Expr {
	w.operands(&e.Lhs, &e.Rhs)
	if w.isLocal(e.Lhs) {
		return calling(e, e.Operator+opReversed, e.Rhs, e.Lhs)
	}
	return calling(e, e.Operator, e.Lhs, e.Rhs)
}

// itemsPerFill is the number of list items that Lua stores in a new table at a time. It shows if a
// constructor also sets an item by its index.
const itemsPerFill = 50

// constructor turns {a, k = v, f()} into calls of opFill. gopher-lua misplaces items next to
// fields, and the length of a table with holes depends on its constructor.
func (w *rewriter) constructor(e *ast.TableExpr) ast.Expr {
	hasItems := false
	hasOnlyNames := true
	for _, field := range e.Fields {
		w.operands(&field.Key, &field.Value)
		_, isName := field.Key.(*ast.StringExpr)
		hasItems = hasItems || field.Key == nil
		hasOnlyNames = hasOnlyNames && isName
	}
	if hasOnlyNames {
		return e
	}
	var table ast.Expr = at(e, &ast.NilExpr{})
	var layout []byte
	var values []ast.Expr
	filled, items := 0, 0
	for i, field := range e.Fields {
		switch {
		case field.Key == nil:
			layout = append(layout, layoutItem)
			values = append(values, field.Value)
			items++
		case w.isLocal(field.Key):
			layout = append(layout, layoutValueKey)
			values = append(values, field.Value, field.Key)
		default:
			layout = append(layout, layoutKeyValue)
			values = append(values, field.Key, field.Value)
		}
		isLast := i == len(e.Fields)-1
		if !isLast && items < itemsPerFill && (hasItems || len(layout) < itemsPerFill) {
			continue
		}
		offset := at(e, &ast.NumberExpr{Value: strconv.Itoa(filled + 1)})
		shape := at(e, &ast.StringExpr{Value: string(layout)})
		call := calling(e, opFill, append([]ast.Expr{table, offset, shape}, values...)...)
		if isLast && field.Key == nil {
			call.Args[len(call.Args)-1] = field.Value // with all of its results
		}
		table, layout, values = call, nil, nil
		filled, items = filled+items, 0
	}
	return table
}

// calling returns a call of an operator, which takes one value from each operand.
func calling(where ast.PositionHolder, operator string, operands ...ast.Expr) *ast.FuncCallExpr {
	if last := len(operands) - 1; last >= 0 {
		operands[last] = firstResult(operands[last])
	}
	name := at(where, &ast.IdentExpr{Value: operator})
	return at(where, &ast.FuncCallExpr{Func: name, Args: operands, AdjustRet: true})
}

// firstResult returns an expression in parentheses.
func firstResult(expression ast.Expr) ast.Expr {
	switch e := expression.(type) {
	case *ast.FuncCallExpr:
		enclosed := *e
		enclosed.AdjustRet = true
		return &enclosed
	case *ast.Comma3Expr:
		return at(e, &ast.Comma3Expr{AdjustRet: true})
	}
	return expression
}
