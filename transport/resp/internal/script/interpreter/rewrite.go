package interpreter

import (
	"fmt"
	"slices"

	"github.com/yuin/gopher-lua/ast"
)

// A rewriter turns a syntax tree into one that means to gopher-lua what the original means to Lua.
// The names that it introduces are not valid identifiers, so scripts cannot use them.
type rewriter struct {
	*scope
	closures    int   // function expressions so far
	temporaries int   // local variables introduced so far
	err         error // the first syntax error or refusal

	passedOn ast.Expr // an expression whose value the script discards, or returns to its client

	hasZero, hasNegativeZero bool // as constants
}

// A scope is the part of one function that the rewriter has reached.
type scope struct {
	outer      *scope
	locals     []string
	inLoop     bool
	isVariadic bool
}

// declares reports whether a name is a local variable of this function or of an enclosing one.
func (s *scope) declares(name string) bool {
	return s != nil && (slices.Contains(s.locals, name) || s.outer.declares(name))
}

// isLocal reports whether an expression is a local variable of this function. Lua reads such an
// operand only when it has evaluated the others: in t[n] = nextID(), n is the value after the call.
func (s *scope) isLocal(e ast.Expr) bool {
	name, is := e.(*ast.IdentExpr)
	return is && slices.Contains(s.locals, name.Value)
}

// block rewrites statements that begin with these new local variables, and end their scope.
func (w *rewriter) block(all []ast.Stmt, declared ...string) []ast.Stmt {
	outside := len(w.locals)
	w.locals = append(w.locals, declared...)
	for i, s := range all {
		all[i] = w.statement(s)
	}
	w.locals = w.locals[:outside]
	return all
}

func (w *rewriter) statement(statement ast.Stmt) ast.Stmt {
	switch s := statement.(type) {
	case *ast.AssignStmt:
		return w.assignment(s)
	case *ast.FuncDefStmt:
		return w.assignment(asAssignment(s))
	case *ast.LocalAssignStmt:
		w.declaration(s)
	case *ast.FuncCallStmt:
		w.passedOn = s.Expr
		s.Expr = w.expression(s.Expr)
	case *ast.ReturnStmt:
		if w.outer == nil && len(s.Exprs) == 1 {
			w.passedOn = s.Exprs[0]
		}
		w.expressions(s.Exprs)
	case *ast.DoBlockStmt:
		s.Stmts = w.block(s.Stmts)
	case *ast.IfStmt:
		s.Condition = w.expression(s.Condition)
		s.Then = w.block(s.Then)
		s.Else = w.block(s.Else)
	case *ast.WhileStmt:
		// The condition can start with a jump, too, so it moves into the body.
		test := at(s, &ast.IfStmt{Condition: s.Condition, Else: []ast.Stmt{at(s, &ast.BreakStmt{})}})
		s.Condition = at(s, &ast.TrueExpr{})
		s.Stmts = w.loop(s, slices.Insert(s.Stmts, 0, ast.Stmt(test)))
	case *ast.RepeatStmt:
		until := &ast.ReturnStmt{Exprs: []ast.Expr{s.Condition}} // the condition is in the body's scope
		body := w.loop(s, append(s.Stmts, until))
		s.Stmts, s.Condition = body[:len(body)-1], until.Exprs[0]
	case *ast.NumberForStmt:
		s.Init = w.bound(s.Init)
		s.Limit = w.bound(s.Limit)
		s.Step = w.bound(s.Step)
		s.Stmts = w.loop(s, s.Stmts, s.Name)
	case *ast.GenericForStmt:
		if len(s.Exprs) > 3 && w.err == nil { // Lua 5.1 then misplaces the loop's variables
			w.err = refusal("more than three expressions in a for loop")
		}
		// gopher-lua leaves the third value of "for k in next, t" uninitialized.
		iterator, values := w.evaluate(s, 3, w.expressions(s.Exprs)...)
		s.Exprs = values
		s.Stmts = w.loop(s, s.Stmts, s.Names...)
		return at(s, &ast.DoBlockStmt{Stmts: []ast.Stmt{iterator, s}})
	case *ast.BreakStmt:
		if !w.inLoop {
			w.invalid(s, "no loop to break")
		}
	default:
		w.invalid(s, "Lua 5.1 has no goto or labels")
	}
	return statement
}

func (w *rewriter) invalid(where ast.PositionHolder, reason string) {
	if w.err == nil {
		w.err = fmt.Errorf("%s:%d: %s", chunkName, where.Line(), reason)
	}
}

// declaration rewrites "local a, b = ..." or "local function f".
func (w *rewriter) declaration(s *ast.LocalAssignStmt) {
	if s.LastLine() != 0 { // only the parser's rule for "local function" sets it
		w.locals = append(w.locals, s.Names...)
		w.expressions(s.Exprs)
		return
	}
	w.expressions(s.Exprs)
	if len(s.Exprs) == 1 && isFunction(s.Exprs[0]) {
		// Without a second value, gopher-lua would let "local f = function" see the new f.
		s.Exprs = append(s.Exprs, at(s, &ast.NilExpr{}))
	}
	w.locals = append(w.locals, s.Names...)
}

func isFunction(e ast.Expr) bool {
	_, is := e.(*ast.FunctionExpr)
	return is
}

// asAssignment turns "function a.b:c()" into "a.b.c = function(self)".
func asAssignment(s *ast.FuncDefStmt) *ast.AssignStmt {
	target := s.Name.Func
	if target == nil {
		target = at(s, &ast.AttrGetExpr{Object: s.Name.Receiver, Key: at(s, &ast.StringExpr{Value: s.Name.Method})})
		s.Func.ParList.Names = slices.Insert(s.Func.ParList.Names, 0, "self")
	}
	return at(s, &ast.AssignStmt{Lhs: []ast.Expr{target}, Rhs: []ast.Expr{s.Func}})
}

// assignment evaluates everything into new variables, and then assigns from right to left.
// gopher-lua would compute straight into a target, which the rest of the statement might still
// read.
func (w *rewriter) assignment(s *ast.AssignStmt) ast.Stmt {
	var block []ast.Stmt
	for i, target := range s.Lhs {
		if field, is := target.(*ast.AttrGetExpr); is {
			for _, operand := range []*ast.Expr{&field.Object, &field.Key} {
				w.operands(operand)
				if w.isLocal(*operand) && !names(s.Lhs[i:], *operand) {
					continue
				}
				saved, value := w.evaluate(s, 1, *operand)
				block = append(block, saved)
				*operand = value[0]
			}
		}
	}
	saved, values := w.evaluate(s, len(s.Lhs), w.expressions(s.Rhs)...)
	block = append(block, saved)
	for i, target := range slices.Backward(s.Lhs) {
		block = append(block, w.assign(target, values[i]))
	}
	return at(s, &ast.DoBlockStmt{Stmts: block})
}

// names reports whether a variable is among the targets.
func names(targets []ast.Expr, variable ast.Expr) bool {
	return slices.ContainsFunc(targets, func(target ast.Expr) bool {
		name, is := target.(*ast.IdentExpr)
		return is && name.Value == variable.(*ast.IdentExpr).Value
	})
}

func (w *rewriter) assign(target, value ast.Expr) ast.Stmt {
	field, isField := target.(*ast.AttrGetExpr)
	switch {
	case isField:
		return at(target, &ast.FuncCallStmt{Expr: calling(target, opStore, field.Object, field.Key, value)})
	case w.declares(target.(*ast.IdentExpr).Value):
		return at(target, &ast.AssignStmt{Lhs: []ast.Expr{target}, Rhs: []ast.Expr{value}})
	}
	return at(target, &ast.FuncCallStmt{Expr: calling(target, opStoreGlobal)})
}

// evaluate returns a statement that declares n new variables with these values, and the variables.
func (w *rewriter) evaluate(where ast.PositionHolder, n int, values ...ast.Expr) (ast.Stmt, []ast.Expr) {
	s := at(where, &ast.LocalAssignStmt{Exprs: values})
	var variables []ast.Expr
	for range n {
		w.temporaries++
		name := fmt.Sprintf("(%d)", w.temporaries)
		s.Names = append(s.Names, name)
		variables = append(variables, at(where, &ast.IdentExpr{Value: name}))
	}
	return s, variables
}

// loop rewrites a loop's body, and puts up to two statements before it:
//
//   - A new variable. gopher-lua misdirects a jump back to another jump, as at the start of
//     "repeat if false then".
//   - A closure that uses it. On a break, gopher-lua detaches closures from the loop's variables
//     only if it has already seen one that uses a variable of the outermost block.
func (w *rewriter) loop(where ast.PositionHolder, body []ast.Stmt, declared ...string) []ast.Stmt {
	closures, inLoop := w.closures, w.inLoop
	w.inLoop = true
	body = w.block(body, declared...)
	w.inLoop = inLoop
	variable, name := w.evaluate(where, 1)
	if w.closures == closures {
		return slices.Insert(body, 0, variable)
	}
	uses := at(where, &ast.ReturnStmt{Exprs: name})
	closure, _ := w.evaluate(where, 1, at(where, &ast.FunctionExpr{ParList: &ast.ParList{}, Stmts: []ast.Stmt{uses}}))
	return slices.Insert(body, 0, variable, closure)
}

// bound converts a limit of a numeric loop, which can be a string. Redisson's scripts rely on that.
func (w *rewriter) bound(e ast.Expr) ast.Expr {
	if e == nil {
		return nil
	}
	e = w.expression(e)
	if _, is := e.(*ast.NumberExpr); is {
		return e
	}
	return calling(e, opBound, e)
}

// at gives a new node the line of the one that it replaces, for error messages.
func at[N ast.PositionHolder](where ast.PositionHolder, node N) N {
	node.SetLine(where.Line())
	return node
}
