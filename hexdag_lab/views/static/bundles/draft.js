/*! Built from pages/draft_widget.js by `make bundles`. Contains diff 10.0.1 (BSD-3-Clause), highlight.js 11.12.0 (BSD-3-Clause), htm 3.1.1 (Apache-2.0), lucide-preact 1.74.0 (ISC), preact 10.29.8 (MIT). */
var __create=Object.create;var __defProp=Object.defineProperty;var __getOwnPropDesc=Object.getOwnPropertyDescriptor;var __getOwnPropNames=Object.getOwnPropertyNames;var __getProtoOf=Object.getPrototypeOf,__hasOwnProp=Object.prototype.hasOwnProperty;var __commonJS=(cb,mod)=>function(){try{return mod||(0,cb[__getOwnPropNames(cb)[0]])((mod={exports:{}}).exports,mod),mod.exports}catch(e3){throw mod=0,e3}};var __copyProps=(to,from,except,desc)=>{if(from&&typeof from=="object"||typeof from=="function")for(let key of __getOwnPropNames(from))!__hasOwnProp.call(to,key)&&key!==except&&__defProp(to,key,{get:()=>from[key],enumerable:!(desc=__getOwnPropDesc(from,key))||desc.enumerable});return to};var __toESM=(mod,isNodeMode,target)=>(target=mod!=null?__create(__getProtoOf(mod)):{},__copyProps(isNodeMode||!mod||!mod.__esModule?__defProp(target,"default",{value:mod,enumerable:!0}):target,mod));var require_core=__commonJS({"extensions/node_modules/highlight.js/lib/core.js"(exports,module){"use strict";function deepFreeze(obj){return obj instanceof Map?obj.clear=obj.delete=obj.set=function(){throw new Error("map is read-only")}:obj instanceof Set&&(obj.add=obj.clear=obj.delete=function(){throw new Error("set is read-only")}),Object.freeze(obj),Object.getOwnPropertyNames(obj).forEach(name=>{let prop=obj[name],type=typeof prop;(type==="object"||type==="function")&&!Object.isFrozen(prop)&&deepFreeze(prop)}),obj}var Response=class{constructor(mode){mode.data===void 0&&(mode.data={}),this.data=mode.data,this.isMatchIgnored=!1}ignoreMatch(){this.isMatchIgnored=!0}};function escapeHTML(value){return value.replace(/&/g,"&amp;").replace(/</g,"&lt;").replace(/>/g,"&gt;").replace(/"/g,"&quot;").replace(/'/g,"&#x27;")}function inherit$1(original,...objects){let result=Object.create(null);for(let key in original)result[key]=original[key];return objects.forEach(function(obj){for(let key in obj)result[key]=obj[key]}),result}var SPAN_CLOSE="</span>",emitsWrappingTags=node=>!!node.scope,scopeToCSSClass=(name,{prefix})=>{if(name.startsWith("language:"))return name.replace("language:","language-");if(name.includes(".")){let pieces=name.split(".");return[`${prefix}${pieces.shift()}`,...pieces.map((x2,i3)=>`${x2}${"_".repeat(i3+1)}`)].join(" ")}return`${prefix}${name}`},HTMLRenderer=class{constructor(parseTree,options){this.buffer="",this.classPrefix=options.classPrefix,parseTree.walk(this)}addText(text){this.buffer+=escapeHTML(text)}openNode(node){if(!emitsWrappingTags(node))return;let className=scopeToCSSClass(node.scope,{prefix:this.classPrefix});this.span(className)}closeNode(node){emitsWrappingTags(node)&&(this.buffer+=SPAN_CLOSE)}value(){return this.buffer}span(className){this.buffer+=`<span class="${className}">`}},newNode=(opts={})=>{let result={children:[]};return Object.assign(result,opts),result},TokenTree=class _TokenTree{constructor(){this.rootNode=newNode(),this.stack=[this.rootNode]}get top(){return this.stack[this.stack.length-1]}get root(){return this.rootNode}add(node){this.top.children.push(node)}openNode(scope){let node=newNode({scope});this.add(node),this.stack.push(node)}closeNode(){if(this.stack.length>1)return this.stack.pop()}closeAllNodes(){for(;this.closeNode(););}toJSON(){return JSON.stringify(this.rootNode,null,4)}walk(builder){return this.constructor._walk(builder,this.rootNode)}static _walk(builder,node){return typeof node=="string"?builder.addText(node):node.children&&(builder.openNode(node),node.children.forEach(child=>this._walk(builder,child)),builder.closeNode(node)),builder}static _collapse(node){typeof node!="string"&&node.children&&(node.children.every(el=>typeof el=="string")?node.children=[node.children.join("")]:node.children.forEach(child=>{_TokenTree._collapse(child)}))}},TokenTreeEmitter=class extends TokenTree{constructor(options){super(),this.options=options}addText(text){text!==""&&this.add(text)}startScope(scope){this.openNode(scope)}endScope(){this.closeNode()}__addSublanguage(emitter,name){let node=emitter.root;name&&(node.scope=`language:${name}`),this.add(node)}toHTML(){return new HTMLRenderer(this,this.options).value()}finalize(){return this.closeAllNodes(),!0}};function source(re){return re?typeof re=="string"?re:re.source:null}function lookahead(re){return concat("(?=",re,")")}function anyNumberOfTimes(re){return concat("(?:",re,")*")}function optional(re){return concat("(?:",re,")?")}function concat(...args){return args.map(x2=>source(x2)).join("")}function stripOptionsFromArgs(args){let opts=args[args.length-1];return typeof opts=="object"&&opts.constructor===Object?(args.splice(args.length-1,1),opts):{}}function either(...args){return"("+(stripOptionsFromArgs(args).capture?"":"?:")+args.map(x2=>source(x2)).join("|")+")"}function countMatchGroups(re){return new RegExp(re.toString()+"|").exec("").length-1}function startsWith(re,lexeme){let match=re&&re.exec(lexeme);return match&&match.index===0}var BACKREF_RE=new RegExp(either(/\[(?:[^\\\]]|\\.)*\]/,/\(\?<(?![=!])[^>]+>/,/\(\?'[^']+'/,/\(\??/,/\\([1-9][0-9]*)/,/\\./));function _rewriteBackreferences(regexps,{joinWith}){let numCaptures=0;return regexps.map(regex=>{numCaptures+=1;let offset=numCaptures,re=source(regex),out="";for(;re.length>0;){let match=BACKREF_RE.exec(re);if(!match){out+=re;break}out+=re.substring(0,match.index),re=re.substring(match.index+match[0].length),match[0][0]==="\\"&&match[1]?out+="\\"+String(Number(match[1])+offset):(out+=match[0],(match[0]==="("||/^\(\?[<']/.test(match[0]))&&numCaptures++)}return out}).map(re=>`(${re})`).join(joinWith)}var MATCH_NOTHING_RE=/\b\B/,IDENT_RE="[a-zA-Z]\\w*",UNDERSCORE_IDENT_RE="[a-zA-Z_]\\w*",NUMBER_RE="\\b\\d+(\\.\\d+)?",C_NUMBER_RE="(-?)(\\b0[xX][a-fA-F0-9]+|(\\b\\d+(\\.\\d*)?|\\.\\d+)([eE][-+]?\\d+)?)",BINARY_NUMBER_RE="\\b(0b[01]+)",RE_STARTERS_RE="!|!=|!==|%|%=|&|&&|&=|\\*|\\*=|\\+|\\+=|,|-|-=|/=|/|:|;|<<|<<=|<=|<|===|==|=|>>>=|>>=|>=|>>>|>>|>|\\?|\\[|\\{|\\(|\\^|\\^=|\\||\\|=|\\|\\||~",SHEBANG=(opts={})=>{let beginShebang=/^#![ ]*\//;return opts.binary&&(opts.begin=concat(beginShebang,/.*\b/,opts.binary,/\b.*/)),inherit$1({scope:"meta",begin:beginShebang,end:/$/,relevance:0,"on:begin":(m4,resp)=>{m4.index!==0&&resp.ignoreMatch()}},opts)},BACKSLASH_ESCAPE={begin:"\\\\[\\s\\S]",relevance:0},APOS_STRING_MODE={scope:"string",begin:"'",end:"'",illegal:"\\n",contains:[BACKSLASH_ESCAPE]},QUOTE_STRING_MODE={scope:"string",begin:'"',end:'"',illegal:"\\n",contains:[BACKSLASH_ESCAPE]},PHRASAL_WORDS_MODE={begin:/\b(a|an|the|are|I'm|isn't|don't|doesn't|won't|but|just|should|pretty|simply|enough|gonna|going|wtf|so|such|will|you|your|they|like|more)\b/},COMMENT=function(begin,end,modeOptions={}){let mode=inherit$1({scope:"comment",begin,end,contains:[]},modeOptions);mode.contains.push({scope:"doctag",begin:"[ ]*(?=(TODO|FIXME|NOTE|BUG|OPTIMIZE|HACK|XXX):)",end:/(TODO|FIXME|NOTE|BUG|OPTIMIZE|HACK|XXX):/,excludeBegin:!0,relevance:0});let ENGLISH_WORD=either("I","a","is","so","us","to","at","if","in","it","on",/[A-Za-z]+['](d|ve|re|ll|t|s|n)/,/[A-Za-z]+[-][a-z]+/,/[A-Za-z][a-z]{2,}/);return mode.contains.push({begin:concat(/[ ]+/,"(",ENGLISH_WORD,/[.]?[:]?([.][ ]|[ ])/,"){3}")}),mode},C_LINE_COMMENT_MODE=COMMENT("//","$"),C_BLOCK_COMMENT_MODE=COMMENT("/\\*","\\*/"),HASH_COMMENT_MODE=COMMENT("#","$"),NUMBER_MODE={scope:"number",begin:NUMBER_RE,relevance:0},C_NUMBER_MODE={scope:"number",begin:C_NUMBER_RE,relevance:0},BINARY_NUMBER_MODE={scope:"number",begin:BINARY_NUMBER_RE,relevance:0},REGEXP_MODE={scope:"regexp",begin:/\/(?=[^/\n]*\/)/,end:/\/[gimuy]*/,contains:[BACKSLASH_ESCAPE,{begin:/\[/,end:/\]/,relevance:0,contains:[BACKSLASH_ESCAPE]}]},TITLE_MODE={scope:"title",begin:IDENT_RE,relevance:0},UNDERSCORE_TITLE_MODE={scope:"title",begin:UNDERSCORE_IDENT_RE,relevance:0},METHOD_GUARD={begin:"\\.\\s*"+UNDERSCORE_IDENT_RE,relevance:0},END_SAME_AS_BEGIN=function(mode){return Object.assign(mode,{"on:begin":(m4,resp)=>{resp.data._beginMatch=m4[1]},"on:end":(m4,resp)=>{resp.data._beginMatch!==m4[1]&&resp.ignoreMatch()}})},MODES=Object.freeze({__proto__:null,APOS_STRING_MODE,BACKSLASH_ESCAPE,BINARY_NUMBER_MODE,BINARY_NUMBER_RE,COMMENT,C_BLOCK_COMMENT_MODE,C_LINE_COMMENT_MODE,C_NUMBER_MODE,C_NUMBER_RE,END_SAME_AS_BEGIN,HASH_COMMENT_MODE,IDENT_RE,MATCH_NOTHING_RE,METHOD_GUARD,NUMBER_MODE,NUMBER_RE,PHRASAL_WORDS_MODE,QUOTE_STRING_MODE,REGEXP_MODE,RE_STARTERS_RE,SHEBANG,TITLE_MODE,UNDERSCORE_IDENT_RE,UNDERSCORE_TITLE_MODE});function skipIfHasPrecedingDot(match,response){match.input[match.index-1]==="."&&response.ignoreMatch()}function scopeClassName(mode,_parent){mode.className!==void 0&&(mode.scope=mode.className,delete mode.className)}function beginKeywords(mode,parent){parent&&mode.beginKeywords&&(mode.begin="\\b("+mode.beginKeywords.split(" ").join("|")+")(?!\\.)(?=\\b|\\s)",mode.__beforeBegin=skipIfHasPrecedingDot,mode.keywords=mode.keywords||mode.beginKeywords,delete mode.beginKeywords,mode.relevance===void 0&&(mode.relevance=0))}function compileIllegal(mode,_parent){Array.isArray(mode.illegal)&&(mode.illegal=either(...mode.illegal))}function compileMatch(mode,_parent){if(mode.match){if(mode.begin||mode.end)throw new Error("begin & end are not supported with match");mode.begin=mode.match,delete mode.match}}function compileRelevance(mode,_parent){mode.relevance===void 0&&(mode.relevance=1)}var beforeMatchExt=(mode,parent)=>{if(!mode.beforeMatch)return;if(mode.starts)throw new Error("beforeMatch cannot be used with starts");let originalMode=Object.assign({},mode);Object.keys(mode).forEach(key=>{delete mode[key]}),mode.keywords=originalMode.keywords,mode.begin=concat(originalMode.beforeMatch,lookahead(originalMode.begin)),mode.starts={relevance:0,contains:[Object.assign(originalMode,{endsParent:!0})]},mode.relevance=0,delete originalMode.beforeMatch},COMMON_KEYWORDS=["of","and","for","in","not","or","if","then","parent","list","value"],DEFAULT_KEYWORD_SCOPE="keyword";function compileKeywords(rawKeywords,caseInsensitive,scopeName=DEFAULT_KEYWORD_SCOPE){let compiledKeywords=Object.create(null);return typeof rawKeywords=="string"?compileList(scopeName,rawKeywords.split(" ")):Array.isArray(rawKeywords)?compileList(scopeName,rawKeywords):Object.keys(rawKeywords).forEach(function(scopeName2){Object.assign(compiledKeywords,compileKeywords(rawKeywords[scopeName2],caseInsensitive,scopeName2))}),compiledKeywords;function compileList(scopeName2,keywordList){caseInsensitive&&(keywordList=keywordList.map(x2=>x2.toLowerCase())),keywordList.forEach(function(keyword){let pair=keyword.split("|");compiledKeywords[pair[0]]=[scopeName2,scoreForKeyword(pair[0],pair[1])]})}}function scoreForKeyword(keyword,providedScore){return providedScore?Number(providedScore):commonKeyword(keyword)?0:1}function commonKeyword(keyword){return COMMON_KEYWORDS.includes(keyword.toLowerCase())}var seenDeprecations={},error=message=>{console.error(message)},warn=(message,...args)=>{console.log(`WARN: ${message}`,...args)},deprecated=(version2,message)=>{seenDeprecations[`${version2}/${message}`]||(console.log(`Deprecated as of ${version2}. ${message}`),seenDeprecations[`${version2}/${message}`]=!0)},MultiClassError=new Error;function remapScopeNames(mode,regexes,{key}){let offset=0,scopeNames=mode[key],emit={},positions={};for(let i3=1;i3<=regexes.length;i3++)positions[i3+offset]=scopeNames[i3],emit[i3+offset]=!0,offset+=countMatchGroups(regexes[i3-1]);mode[key]=positions,mode[key]._emit=emit,mode[key]._multi=!0}function beginMultiClass(mode){if(Array.isArray(mode.begin)){if(mode.skip||mode.excludeBegin||mode.returnBegin)throw error("skip, excludeBegin, returnBegin not compatible with beginScope: {}"),MultiClassError;if(typeof mode.beginScope!="object"||mode.beginScope===null)throw error("beginScope must be object"),MultiClassError;remapScopeNames(mode,mode.begin,{key:"beginScope"}),mode.begin=_rewriteBackreferences(mode.begin,{joinWith:""})}}function endMultiClass(mode){if(Array.isArray(mode.end)){if(mode.skip||mode.excludeEnd||mode.returnEnd)throw error("skip, excludeEnd, returnEnd not compatible with endScope: {}"),MultiClassError;if(typeof mode.endScope!="object"||mode.endScope===null)throw error("endScope must be object"),MultiClassError;remapScopeNames(mode,mode.end,{key:"endScope"}),mode.end=_rewriteBackreferences(mode.end,{joinWith:""})}}function scopeSugar(mode){mode.scope&&typeof mode.scope=="object"&&mode.scope!==null&&(mode.beginScope=mode.scope,delete mode.scope)}function MultiClass(mode){scopeSugar(mode),typeof mode.beginScope=="string"&&(mode.beginScope={_wrap:mode.beginScope}),typeof mode.endScope=="string"&&(mode.endScope={_wrap:mode.endScope}),beginMultiClass(mode),endMultiClass(mode)}function compileLanguage(language){function langRe(value,global){return new RegExp(source(value),"m"+(language.case_insensitive?"i":"")+(language.unicodeRegex?"u":"")+(global?"g":""))}class MultiRegex{constructor(){this.matchIndexes={},this.regexes=[],this.matchAt=1,this.position=0}addRule(re,opts){opts.position=this.position++,this.matchIndexes[this.matchAt]=opts,this.regexes.push([opts,re]),this.matchAt+=countMatchGroups(re)+1}compile(){this.regexes.length===0&&(this.exec=()=>null);let terminators=this.regexes.map(el=>el[1]);this.matcherRe=langRe(_rewriteBackreferences(terminators,{joinWith:"|"}),!0),this.lastIndex=0}exec(s3){this.matcherRe.lastIndex=this.lastIndex;let match=this.matcherRe.exec(s3);if(!match)return null;let i3=match.findIndex((el,i4)=>i4>0&&el!==void 0),matchData=this.matchIndexes[i3];return match.splice(0,i3),Object.assign(match,matchData)}}class ResumableMultiRegex{constructor(){this.rules=[],this.multiRegexes=[],this.count=0,this.lastIndex=0,this.regexIndex=0}getMatcher(index){if(this.multiRegexes[index])return this.multiRegexes[index];let matcher=new MultiRegex;return this.rules.slice(index).forEach(([re,opts])=>matcher.addRule(re,opts)),matcher.compile(),this.multiRegexes[index]=matcher,matcher}resumingScanAtSamePosition(){return this.regexIndex!==0}considerAll(){this.regexIndex=0}addRule(re,opts){this.rules.push([re,opts]),opts.type==="begin"&&this.count++}exec(s3){let m4=this.getMatcher(this.regexIndex);m4.lastIndex=this.lastIndex;let result=m4.exec(s3);if(this.resumingScanAtSamePosition()&&!(result&&result.index===this.lastIndex)){let m22=this.getMatcher(0);m22.lastIndex=this.lastIndex+1,result=m22.exec(s3)}return result&&(this.regexIndex+=result.position+1,this.regexIndex===this.count&&this.considerAll()),result}}function buildModeRegex(mode){let mm=new ResumableMultiRegex;return mode.contains.forEach(term=>mm.addRule(term.begin,{rule:term,type:"begin"})),mode.terminatorEnd&&mm.addRule(mode.terminatorEnd,{type:"end"}),mode.illegal&&mm.addRule(mode.illegal,{type:"illegal"}),mm}function compileMode(mode,parent){let cmode=mode;if(mode.isCompiled)return cmode;[scopeClassName,compileMatch,MultiClass,beforeMatchExt].forEach(ext=>ext(mode,parent)),language.compilerExtensions.forEach(ext=>ext(mode,parent)),mode.__beforeBegin=null,[beginKeywords,compileIllegal,compileRelevance].forEach(ext=>ext(mode,parent)),mode.isCompiled=!0;let keywordPattern=null;return typeof mode.keywords=="object"&&mode.keywords.$pattern&&(mode.keywords=Object.assign({},mode.keywords),keywordPattern=mode.keywords.$pattern,delete mode.keywords.$pattern),keywordPattern=keywordPattern||/\w+/,mode.keywords&&(mode.keywords=compileKeywords(mode.keywords,language.case_insensitive)),cmode.keywordPatternRe=langRe(keywordPattern,!0),parent&&(mode.begin||(mode.begin=/\B|\b/),cmode.beginRe=langRe(cmode.begin),!mode.end&&!mode.endsWithParent&&(mode.end=/\B|\b/),mode.end&&(cmode.endRe=langRe(cmode.end)),cmode.terminatorEnd=source(cmode.end)||"",mode.endsWithParent&&parent.terminatorEnd&&(cmode.terminatorEnd+=(mode.end?"|":"")+parent.terminatorEnd)),mode.illegal&&(cmode.illegalRe=langRe(mode.illegal)),mode.contains||(mode.contains=[]),mode.contains=[].concat(...mode.contains.map(function(c3){return expandOrCloneMode(c3==="self"?mode:c3)})),mode.contains.forEach(function(c3){compileMode(c3,cmode)}),mode.starts&&compileMode(mode.starts,parent),cmode.matcher=buildModeRegex(cmode),cmode}if(language.compilerExtensions||(language.compilerExtensions=[]),language.contains&&language.contains.includes("self"))throw new Error("ERR: contains `self` is not supported at the top-level of a language.  See documentation.");return language.classNameAliases=inherit$1(language.classNameAliases||{}),compileMode(language)}function dependencyOnParent(mode){return mode?mode.endsWithParent||dependencyOnParent(mode.starts):!1}function expandOrCloneMode(mode){return mode.variants&&!mode.cachedVariants&&(mode.cachedVariants=mode.variants.map(function(variant){return inherit$1(mode,{variants:null},variant)})),mode.cachedVariants?mode.cachedVariants:dependencyOnParent(mode)?inherit$1(mode,{starts:mode.starts?inherit$1(mode.starts):null}):Object.isFrozen(mode)?inherit$1(mode):mode}var version="11.12.0",HTMLInjectionError=class extends Error{constructor(reason,html){super(reason),this.name="HTMLInjectionError",this.html=html}},escape=escapeHTML,inherit=inherit$1,NO_MATCH=Symbol("nomatch"),MAX_KEYWORD_HITS=7,HLJS=function(hljs){let languages=Object.create(null),aliases=Object.create(null),plugins=[],SAFE_MODE=!0,LANGUAGE_NOT_FOUND="Could not find the language '{}', did you forget to load/include a language module?",PLAINTEXT_LANGUAGE={disableAutodetect:!0,name:"Plain text",contains:[]},options={ignoreUnescapedHTML:!1,throwUnescapedHTML:!1,noHighlightRe:/^(no-?highlight)$/i,languageDetectRe:/\blang(?:uage)?-([\w-]+)\b/i,classPrefix:"hljs-",cssSelector:"pre code",languages:null,__emitter:TokenTreeEmitter};function shouldNotHighlight(languageName){return options.noHighlightRe.test(languageName)}function blockLanguage(block){let classes=block.className+" ";classes+=block.parentNode?block.parentNode.className:"";let match=options.languageDetectRe.exec(classes);if(match){let language=getLanguage(match[1]);return language||(warn(LANGUAGE_NOT_FOUND.replace("{}",match[1])),warn("Falling back to no-highlight mode for this block.",block)),language?match[1]:"no-highlight"}return classes.split(/\s+/).find(_class=>shouldNotHighlight(_class)||getLanguage(_class))}function highlight2(codeOrLanguageName,optionsOrCode,ignoreIllegals){let code="",languageName="";typeof optionsOrCode=="object"?(code=codeOrLanguageName,ignoreIllegals=optionsOrCode.ignoreIllegals,languageName=optionsOrCode.language):(deprecated("10.7.0","highlight(lang, code, ...args) has been deprecated."),deprecated("10.7.0",`Please use highlight(code, options) instead.
https://github.com/highlightjs/highlight.js/issues/2277`),languageName=codeOrLanguageName,code=optionsOrCode),ignoreIllegals===void 0&&(ignoreIllegals=!0);let context={code,language:languageName};fire("before:highlight",context);let result=context.result?context.result:_highlight(context.language,context.code,ignoreIllegals);return result.code=context.code,fire("after:highlight",result),result}function _highlight(languageName,codeToHighlight,ignoreIllegals,continuation){let keywordHits=Object.create(null);function keywordData(mode,matchText){return mode.keywords[matchText]}function processKeywords(){if(!top.keywords){emitter.addText(modeBuffer);return}let lastIndex=0;top.keywordPatternRe.lastIndex=0;let match=top.keywordPatternRe.exec(modeBuffer),buf="";for(;match;){buf+=modeBuffer.substring(lastIndex,match.index);let word=language.case_insensitive?match[0].toLowerCase():match[0],data=keywordData(top,word);if(data){let[kind,keywordRelevance]=data;if(emitter.addText(buf),buf="",keywordHits[word]=(keywordHits[word]||0)+1,keywordHits[word]<=MAX_KEYWORD_HITS&&(relevance+=keywordRelevance),kind.startsWith("_"))buf+=match[0];else{let cssClass=language.classNameAliases[kind]||kind;emitKeyword(match[0],cssClass)}}else buf+=match[0];lastIndex=top.keywordPatternRe.lastIndex,match=top.keywordPatternRe.exec(modeBuffer)}buf+=modeBuffer.substring(lastIndex),emitter.addText(buf)}function processSubLanguage(){if(modeBuffer==="")return;let result2=null;if(typeof top.subLanguage=="string"){if(!languages[top.subLanguage]){emitter.addText(modeBuffer);return}result2=_highlight(top.subLanguage,modeBuffer,!0,continuations[top.subLanguage]),continuations[top.subLanguage]=result2._top}else result2=highlightAuto(modeBuffer,top.subLanguage.length?top.subLanguage:null);top.relevance>0&&(relevance+=result2.relevance),emitter.__addSublanguage(result2._emitter,result2.language)}function processBuffer(){top.subLanguage!=null?processSubLanguage():processKeywords(),modeBuffer=""}function emitKeyword(keyword,scope){keyword!==""&&(emitter.startScope(scope),emitter.addText(keyword),emitter.endScope())}function emitMultiClass(scope,match){let i3=1,max=match.length-1;for(;i3<=max;){if(!scope._emit[i3]){i3++;continue}let klass=language.classNameAliases[scope[i3]]||scope[i3],text=match[i3];klass?emitKeyword(text,klass):(modeBuffer=text,processKeywords(),modeBuffer=""),i3++}}function startNewMode(mode,match){return mode.scope&&typeof mode.scope=="string"&&emitter.openNode(language.classNameAliases[mode.scope]||mode.scope),mode.beginScope&&(mode.beginScope._wrap?(emitKeyword(modeBuffer,language.classNameAliases[mode.beginScope._wrap]||mode.beginScope._wrap),modeBuffer=""):mode.beginScope._multi&&(emitMultiClass(mode.beginScope,match),modeBuffer="")),top=Object.create(mode,{parent:{value:top}}),top}function endOfMode(mode,match,matchPlusRemainder){let matched=startsWith(mode.endRe,matchPlusRemainder);if(matched){if(mode["on:end"]){let resp=new Response(mode);mode["on:end"](match,resp),resp.isMatchIgnored&&(matched=!1)}if(matched){for(;mode.endsParent&&mode.parent;)mode=mode.parent;return mode}}if(mode.endsWithParent)return endOfMode(mode.parent,match,matchPlusRemainder)}function doIgnore(lexeme){return top.matcher.regexIndex===0?(modeBuffer+=lexeme[0],1):(resumeScanAtSamePosition=!0,0)}function doBeginMatch(match){let lexeme=match[0],newMode=match.rule,resp=new Response(newMode),beforeCallbacks=[newMode.__beforeBegin,newMode["on:begin"]];for(let cb of beforeCallbacks)if(cb&&(cb(match,resp),resp.isMatchIgnored))return doIgnore(lexeme);return newMode.skip?modeBuffer+=lexeme:(newMode.excludeBegin&&(modeBuffer+=lexeme),processBuffer(),!newMode.returnBegin&&!newMode.excludeBegin&&(modeBuffer=lexeme)),startNewMode(newMode,match),newMode.returnBegin?0:lexeme.length}function doEndMatch(match){let lexeme=match[0],matchPlusRemainder=codeToHighlight.substring(match.index),endMode=endOfMode(top,match,matchPlusRemainder);if(!endMode)return NO_MATCH;let origin=top;top.endScope&&top.endScope._wrap?(processBuffer(),emitKeyword(lexeme,top.endScope._wrap)):top.endScope&&top.endScope._multi?(processBuffer(),emitMultiClass(top.endScope,match)):origin.skip?modeBuffer+=lexeme:(origin.returnEnd||origin.excludeEnd||(modeBuffer+=lexeme),processBuffer(),origin.excludeEnd&&(modeBuffer=lexeme));do top.scope&&emitter.closeNode(),!top.skip&&!top.subLanguage&&(relevance+=top.relevance),top=top.parent;while(top!==endMode.parent);return endMode.starts&&startNewMode(endMode.starts,match),origin.returnEnd?0:lexeme.length}function processContinuations(){let list=[];for(let current=top;current!==language;current=current.parent)current.scope&&list.unshift(current.scope);list.forEach(item=>emitter.openNode(item))}let lastMatch={};function processLexeme(textBeforeMatch,match){let lexeme=match&&match[0];if(modeBuffer+=textBeforeMatch,lexeme==null)return processBuffer(),0;if(lastMatch.type==="begin"&&match.type==="end"&&lastMatch.index===match.index&&lexeme===""){if(modeBuffer+=codeToHighlight.slice(match.index,match.index+1),!SAFE_MODE){let err=new Error(`0 width match regex (${languageName})`);throw err.languageName=languageName,err.badRule=lastMatch.rule,err}return 1}if(lastMatch=match,match.type==="begin")return doBeginMatch(match);if(match.type==="illegal"&&!ignoreIllegals){let err=new Error('Illegal lexeme "'+lexeme+'" for mode "'+(top.scope||"<unnamed>")+'"');throw err.mode=top,err}else if(match.type==="end"){let processed=doEndMatch(match);if(processed!==NO_MATCH)return processed}if(match.type==="illegal"&&lexeme==="")return match.index===codeToHighlight.length||(modeBuffer+=`
`),1;if(iterations>1e5&&iterations>match.index*3)throw new Error("potential infinite loop, way more iterations than matches");return modeBuffer+=lexeme,lexeme.length}let language=getLanguage(languageName);if(!language)throw error(LANGUAGE_NOT_FOUND.replace("{}",languageName)),new Error('Unknown language: "'+languageName+'"');let md=compileLanguage(language),result="",top=continuation||md,continuations={},emitter=new options.__emitter(options);processContinuations();let modeBuffer="",relevance=0,index=0,iterations=0,resumeScanAtSamePosition=!1;try{if(language.__emitTokens)language.__emitTokens(codeToHighlight,emitter);else{for(top.matcher.considerAll();;){iterations++,resumeScanAtSamePosition?resumeScanAtSamePosition=!1:top.matcher.considerAll(),top.matcher.lastIndex=index;let match=top.matcher.exec(codeToHighlight);if(!match)break;let beforeMatch=codeToHighlight.substring(index,match.index),processedCount=processLexeme(beforeMatch,match);index=match.index+processedCount}processLexeme(codeToHighlight.substring(index))}return emitter.finalize(),result=emitter.toHTML(),{language:languageName,value:result,relevance,illegal:!1,_emitter:emitter,_top:top}}catch(err){if(err.message&&err.message.includes("Illegal"))return{language:languageName,value:escape(codeToHighlight),illegal:!0,relevance:0,_illegalBy:{message:err.message,index,context:codeToHighlight.slice(index-100,index+100),mode:err.mode,resultSoFar:result},_emitter:emitter};if(SAFE_MODE)return{language:languageName,value:escape(codeToHighlight),illegal:!1,relevance:0,errorRaised:err,_emitter:emitter,_top:top};throw err}}function justTextHighlightResult(code){let result={value:escape(code),illegal:!1,relevance:0,_top:PLAINTEXT_LANGUAGE,_emitter:new options.__emitter(options)};return result._emitter.addText(code),result}function highlightAuto(code,languageSubset){languageSubset=languageSubset||options.languages||Object.keys(languages);let plaintext=justTextHighlightResult(code),results=languageSubset.filter(getLanguage).filter(autoDetection).map(name=>_highlight(name,code,!1));results.unshift(plaintext);let sorted2=results.sort((a3,b2)=>{if(a3.relevance!==b2.relevance)return b2.relevance-a3.relevance;if(a3.language&&b2.language){if(getLanguage(a3.language).supersetOf===b2.language)return 1;if(getLanguage(b2.language).supersetOf===a3.language)return-1}return 0}),[best,secondBest]=sorted2,result=best;return result.secondBest=secondBest,result}function updateClassName(element,currentLang,resultLang){let language=currentLang&&aliases[currentLang]||resultLang;element.classList.add("hljs"),element.classList.add(`language-${language}`)}function highlightElement(element){let node=null,language=blockLanguage(element);if(shouldNotHighlight(language))return;if(fire("before:highlightElement",{el:element,language}),element.dataset.highlighted){console.log("Element previously highlighted. To highlight again, first unset `dataset.highlighted`.",element);return}if(element.children.length>0&&(options.ignoreUnescapedHTML||(console.warn("One of your code blocks includes unescaped HTML. This is a potentially serious security risk."),console.warn("https://github.com/highlightjs/highlight.js/wiki/security"),console.warn("The element with unescaped HTML:"),console.warn(element)),options.throwUnescapedHTML))throw new HTMLInjectionError("One of your code blocks includes unescaped HTML.",element.innerHTML);node=element;let text=node.textContent,result=language?highlight2(text,{language,ignoreIllegals:!0}):highlightAuto(text);element.innerHTML=result.value,element.dataset.highlighted="yes",updateClassName(element,language,result.language),element.result={language:result.language,re:result.relevance,relevance:result.relevance},result.secondBest&&(element.secondBest={language:result.secondBest.language,relevance:result.secondBest.relevance}),fire("after:highlightElement",{el:element,result,text})}function configure(userOptions){options=inherit(options,userOptions)}let initHighlighting=()=>{highlightAll(),deprecated("10.6.0","initHighlighting() deprecated.  Use highlightAll() now.")};function initHighlightingOnLoad(){highlightAll(),deprecated("10.6.0","initHighlightingOnLoad() deprecated.  Use highlightAll() now.")}let wantsHighlight=!1;function highlightAll(){function boot(){highlightAll()}if(document.readyState==="loading"){wantsHighlight||window.addEventListener("DOMContentLoaded",boot,!1),wantsHighlight=!0;return}document.querySelectorAll(options.cssSelector).forEach(highlightElement)}function registerLanguage(languageName,languageDefinition){let lang=null;try{lang=languageDefinition(hljs)}catch(error$1){if(error("Language definition for '{}' could not be registered.".replace("{}",languageName)),SAFE_MODE)error(error$1);else throw error$1;lang=PLAINTEXT_LANGUAGE}lang.name||(lang.name=languageName),languages[languageName]=lang,lang.rawDefinition=languageDefinition.bind(null,hljs),lang.aliases&&registerAliases(lang.aliases,{languageName})}function unregisterLanguage(languageName){delete languages[languageName];for(let alias of Object.keys(aliases))aliases[alias]===languageName&&delete aliases[alias]}function listLanguages(){return Object.keys(languages)}function getLanguage(name){return name=(name||"").toLowerCase(),languages[name]||languages[aliases[name]]}function registerAliases(aliasList,{languageName}){typeof aliasList=="string"&&(aliasList=[aliasList]),aliasList.forEach(alias=>{aliases[alias.toLowerCase()]=languageName})}function autoDetection(name){let lang=getLanguage(name);return lang&&!lang.disableAutodetect}function upgradePluginAPI(plugin){plugin["before:highlightBlock"]&&!plugin["before:highlightElement"]&&(plugin["before:highlightElement"]=data=>{plugin["before:highlightBlock"](Object.assign({block:data.el},data))}),plugin["after:highlightBlock"]&&!plugin["after:highlightElement"]&&(plugin["after:highlightElement"]=data=>{plugin["after:highlightBlock"](Object.assign({block:data.el},data))})}function addPlugin(plugin){upgradePluginAPI(plugin),plugins.push(plugin)}function removePlugin(plugin){let index=plugins.indexOf(plugin);index!==-1&&plugins.splice(index,1)}function fire(event,args){let cb=event;plugins.forEach(function(plugin){plugin[cb]&&plugin[cb](args)})}function deprecateHighlightBlock(el){return deprecated("10.7.0","highlightBlock will be removed entirely in v12.0"),deprecated("10.7.0","Please use highlightElement now."),highlightElement(el)}Object.assign(hljs,{highlight:highlight2,highlightAuto,highlightAll,highlightElement,highlightBlock:deprecateHighlightBlock,configure,initHighlighting,initHighlightingOnLoad,registerLanguage,unregisterLanguage,listLanguages,getLanguage,registerAliases,autoDetection,inherit,addPlugin,removePlugin}),hljs.debugMode=function(){SAFE_MODE=!1},hljs.safeMode=function(){SAFE_MODE=!0},hljs.versionString=version,hljs.regex={concat,lookahead,either,optional,anyNumberOfTimes};for(let key in MODES)typeof MODES[key]=="object"&&deepFreeze(MODES[key]);return Object.assign(hljs,MODES),hljs},highlight=HLJS({});highlight.newInstance=()=>HLJS({});module.exports=highlight;highlight.HighlightJS=highlight;highlight.default=highlight}});var n,l,u,t,i,r,o,e,f,c,a,s,h,p,v,y,d={},w=[],_=/acit|ex(?:s|g|n|p|$)|rph|grid|ows|mnc|ntw|ine[ch]|zoo|^ord|itera/i,g=Array.isArray;function m(n3,l3){for(var u4 in l3)n3[u4]=l3[u4];return n3}function b(n3){n3&&n3.parentNode&&n3.parentNode.removeChild(n3)}function k(l3,u4,t5){var i3,r3,o4,e3={};for(o4 in u4)o4=="key"?i3=u4[o4]:o4=="ref"?r3=u4[o4]:e3[o4]=u4[o4];if(arguments.length>2&&(e3.children=arguments.length>3?n.call(arguments,2):t5),typeof l3=="function"&&l3.defaultProps!=null)for(o4 in l3.defaultProps)e3[o4]===void 0&&(e3[o4]=l3.defaultProps[o4]);return x(l3,e3,i3,r3,null)}function x(n3,t5,i3,r3,o4){var e3={type:n3,props:t5,key:i3,ref:r3,__k:null,__:null,__b:0,__e:null,__c:null,constructor:void 0,__v:o4??++u,__i:-1,__u:0};return o4==null&&l.vnode!=null&&l.vnode(e3),e3}function S(n3){return n3.children}function C(n3,l3){this.props=n3,this.context=l3}function $(n3,l3){if(l3==null)return n3.__?$(n3.__,n3.__i+1):null;for(var u4;l3<n3.__k.length;l3++)if((u4=n3.__k[l3])!=null&&u4.__e!=null)return u4.__e;return typeof n3.type=="function"?$(n3):null}function I(n3){if(n3.__P&&n3.__d){var u4=n3.__v,t5=u4.__e,i3=[],r3=[],o4=m({},u4);o4.__v=u4.__v+1,l.vnode&&l.vnode(o4),q(n3.__P,o4,u4,n3.__n,n3.__P.namespaceURI,32&u4.__u?[t5]:null,i3,t5??$(u4),!!(32&u4.__u),r3),o4.__v=u4.__v,o4.__.__k[o4.__i]=o4,D(i3,o4,r3),u4.__e=u4.__=null,o4.__e!=t5&&P(o4)}}function P(n3){if((n3=n3.__)!=null&&n3.__c!=null)return n3.__e=n3.__c.base=null,n3.__k.some(function(l3){if(l3!=null&&l3.__e!=null)return n3.__e=n3.__c.base=l3.__e}),P(n3)}function A(n3){(!n3.__d&&(n3.__d=!0)&&i.push(n3)&&!H.__r++||r!=l.debounceRendering)&&((r=l.debounceRendering)||o)(H)}function H(){try{for(var n3,l3=1;i.length;)i.length>l3&&i.sort(e),n3=i.shift(),l3=i.length,I(n3)}finally{i.length=H.__r=0}}function L(n3,l3,u4,t5,i3,r3,o4,e3,f4,c3,a3){var s3,h3,p3,v3,y3,_3,g2=t5&&t5.__k||w,m4=l3.length;for(f4=T(u4,l3,g2,f4,m4),s3=0;s3<m4;s3++)(p3=u4.__k[s3])!=null&&(h3=p3.__i!=-1&&g2[p3.__i]||d,p3.__i=s3,_3=q(n3,p3,h3,i3,r3,o4,e3,f4,c3,a3),v3=p3.__e,p3.ref&&h3.ref!=p3.ref&&(h3.ref&&J(h3.ref,null,p3),a3.push(p3.ref,p3.__c||v3,p3)),y3==null&&v3!=null&&(y3=v3),4&p3.__u?(f4=j(p3,f4,n3),h3.__e&&(h3.__e=null)):typeof p3.type=="function"&&_3!==void 0?f4=_3:v3&&(f4=v3.nextSibling),p3.__u&=-7);return u4.__e=y3,f4}function T(n3,l3,u4,t5,i3){var r3,o4,e3,f4,c3,a3=u4.length,s3=a3,h3=0;for(n3.__k=new Array(i3),r3=0;r3<i3;r3++)(o4=l3[r3])!=null&&typeof o4!="boolean"&&typeof o4!="function"?(typeof o4=="string"||typeof o4=="number"||typeof o4=="bigint"||o4.constructor==String?o4=n3.__k[r3]=x(null,o4,null,null,null):g(o4)?o4=n3.__k[r3]=x(S,{children:o4},null,null,null):o4.constructor===void 0&&o4.__b>0?o4=n3.__k[r3]=x(o4.type,o4.props,o4.key,o4.ref?o4.ref:null,o4.__v):n3.__k[r3]=o4,f4=r3+h3,o4.__=n3,o4.__b=n3.__b+1,e3=null,(c3=o4.__i=O(o4,u4,f4,s3))!=-1&&(s3--,(e3=u4[c3])&&(e3.__u|=2)),e3==null||e3.__v==null?(c3==-1&&(i3>a3?h3--:i3<a3&&h3++),typeof o4.type!="function"&&(o4.__u|=4)):c3!=f4&&(c3==f4-1?h3--:c3==f4+1?h3++:(c3>f4?h3--:h3++,o4.__u|=4))):n3.__k[r3]=null;if(s3)for(r3=0;r3<a3;r3++)(e3=u4[r3])!=null&&(2&e3.__u)==0&&(e3.__e==t5&&(t5=$(e3)),K(e3,e3));return t5}function j(n3,l3,u4){var t5,i3;if(typeof n3.type=="function"){for(t5=n3.__k,i3=0;t5&&i3<t5.length;i3++)t5[i3]&&(t5[i3].__=n3,l3=j(t5[i3],l3,u4));return l3}n3.__e!=l3&&(l3&&n3.type&&!l3.parentNode&&(l3=$(n3)),l3=u4.insertBefore(n3.__e,l3||null));do l3=l3&&l3.nextSibling;while(l3!=null&&l3.nodeType==8);return l3}function O(n3,l3,u4,t5){var i3,r3,o4,e3=n3.key,f4=n3.type,c3=l3[u4],a3=c3!=null&&(2&c3.__u)==0;if(c3===null&&e3==null||a3&&e3==c3.key&&f4==c3.type)return u4;if(t5>(a3?1:0)){for(i3=u4-1,r3=u4+1;i3>=0||r3<l3.length;)if((c3=l3[o4=i3>=0?i3--:r3++])!=null&&(2&c3.__u)==0&&e3==c3.key&&f4==c3.type)return o4}return-1}function z(n3,l3,u4){l3[0]=="-"?n3.setProperty(l3,u4??""):n3[l3]=u4==null?"":typeof u4!="number"||_.test(l3)?u4:u4+"px"}function N(n3,l3,u4,t5,i3){var r3,o4;n:if(l3=="style")if(typeof u4=="string")n3.style.cssText=u4;else{if(typeof t5=="string"&&(n3.style.cssText=t5=""),t5)for(l3 in t5)u4&&l3 in u4||z(n3.style,l3,"");if(u4)for(l3 in u4)t5&&u4[l3]==t5[l3]||z(n3.style,l3,u4[l3])}else if(l3[0]=="o"&&l3[1]=="n")r3=l3!=(l3=l3.replace(s,"$1")),o4=l3.toLowerCase(),l3=o4 in n3||l3=="onFocusOut"||l3=="onFocusIn"?o4.slice(2):l3.slice(2),n3.l||(n3.l={}),n3.l[l3+r3]=u4,u4?t5?u4[a]=t5[a]:(u4[a]=h,n3.addEventListener(l3,r3?v:p,r3)):n3.removeEventListener(l3,r3?v:p,r3);else{if(i3=="http://www.w3.org/2000/svg")l3=l3.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(l3!="width"&&l3!="height"&&l3!="href"&&l3!="list"&&l3!="form"&&l3!="tabIndex"&&l3!="download"&&l3!="rowSpan"&&l3!="colSpan"&&l3!="role"&&l3!="popover"&&l3 in n3)try{n3[l3]=u4??"";break n}catch{}typeof u4=="function"||(u4==null||u4===!1&&l3[4]!="-"?n3.removeAttribute(l3):n3.setAttribute(l3,l3=="popover"&&u4==1?"":u4))}}function V(n3){return function(u4){if(this.l){var t5=this.l[u4.type+n3];if(u4[c]==null)u4[c]=h++;else if(u4[c]<t5[a])return;return t5(l.event?l.event(u4):u4)}}}function q(n3,u4,t5,i3,r3,o4,e3,f4,c3,a3){var s3,h3,p3,v3,y3,d3,_3,k3,x2,M,I2,P2,A3,H2,T3,j3,F=u4.type;if(u4.constructor!==void 0)return null;128&t5.__u&&(c3=!!(32&t5.__u),o4=[f4=u4.__e=t5.__e]),(s3=l.__b)&&s3(u4);n:if(typeof F=="function"){h3=e3.length;try{if(x2=u4.props,M=F.prototype&&F.prototype.render,I2=(s3=F.contextType)&&i3[s3.__c],P2=s3?I2?I2.props.value:s3.__:i3,t5.__c?k3=(p3=u4.__c=t5.__c).__=p3.__E:(M?u4.__c=p3=new F(x2,P2):(u4.__c=p3=new C(x2,P2),p3.constructor=F,p3.render=Q),I2&&I2.sub(p3),p3.state||(p3.state={}),p3.__n=i3,v3=p3.__d=!0,p3.__h=[],p3._sb=[]),M&&p3.__s==null&&(p3.__s=p3.state),M&&F.getDerivedStateFromProps!=null&&(p3.__s==p3.state&&(p3.__s=m({},p3.__s)),m(p3.__s,F.getDerivedStateFromProps(x2,p3.__s))),y3=p3.props,d3=p3.state,p3.__v=u4,v3)M&&F.getDerivedStateFromProps==null&&p3.componentWillMount!=null&&p3.componentWillMount(),M&&p3.componentDidMount!=null&&p3.__h.push(p3.componentDidMount);else{if(M&&F.getDerivedStateFromProps==null&&x2!==y3&&p3.componentWillReceiveProps!=null&&p3.componentWillReceiveProps(x2,P2),u4.__v==t5.__v||!p3.__e&&p3.shouldComponentUpdate!=null&&p3.shouldComponentUpdate(x2,p3.__s,P2)===!1){u4.__v!=t5.__v&&(p3.props=x2,p3.state=p3.__s,p3.__d=!1),u4.__e=t5.__e,u4.__k=t5.__k,u4.__k.some(function(n4){n4&&(n4.__=u4)}),w.push.apply(p3.__h,p3._sb),p3._sb=[],p3.__h.length&&e3.push(p3),f4=$(t5);break n}p3.componentWillUpdate!=null&&p3.componentWillUpdate(x2,p3.__s,P2),M&&p3.componentDidUpdate!=null&&p3.__h.push(function(){p3.componentDidUpdate(y3,d3,_3)})}if(p3.context=P2,p3.props=x2,p3.__P=n3,p3.__e=!1,A3=l.__r,H2=0,M)p3.state=p3.__s,p3.__d=!1,A3&&A3(u4),s3=p3.render(p3.props,p3.state,p3.context),w.push.apply(p3.__h,p3._sb),p3._sb=[];else do p3.__d=!1,A3&&A3(u4),s3=p3.render(p3.props,p3.state,p3.context),p3.state=p3.__s;while(p3.__d&&++H2<25);p3.state=p3.__s,p3.getChildContext!=null&&(i3=m(m({},i3),p3.getChildContext())),M&&!v3&&p3.getSnapshotBeforeUpdate!=null&&(_3=p3.getSnapshotBeforeUpdate(y3,d3)),T3=s3!=null&&s3.type===S&&s3.key==null?E(s3.props.children):s3,f4=L(n3,g(T3)?T3:[T3],u4,t5,i3,r3,o4,e3,f4,c3,a3),p3.base=u4.__e,u4.__u&=-161,p3.__h.length&&e3.push(p3),k3&&(p3.__E=p3.__=null)}catch(n4){if(e3.length=h3,u4.__v=null,c3||o4!=null){if(n4.then){for(u4.__u|=c3?160:128;f4&&f4.nodeType==8&&f4.nextSibling;)f4=f4.nextSibling;o4!=null&&(o4[o4.indexOf(f4)]=null),u4.__e=f4}else if(o4!=null)for(j3=o4.length;j3--;)b(o4[j3])}else u4.__e=t5.__e;u4.__k==null&&(u4.__k=t5.__k||[]),n4.then||B(u4),l.__e(n4,u4,t5)}}else o4==null&&u4.__v==t5.__v?(u4.__k=t5.__k,u4.__e=t5.__e):f4=u4.__e=G(t5.__e,u4,t5,i3,r3,o4,e3,c3,a3);return(s3=l.diffed)&&s3(u4),128&u4.__u?void 0:f4}function B(n3){n3&&(n3.__c&&(n3.__c.__e=!0),n3.__k&&n3.__k.some(B))}function D(n3,u4,t5){for(var i3=0;i3<t5.length;i3++)J(t5[i3],t5[++i3],t5[++i3]);l.__c&&l.__c(u4,n3),n3.some(function(u5){try{n3=u5.__h,u5.__h=[],n3.some(function(n4){n4.call(u5)})}catch(n4){l.__e(n4,u5.__v)}})}function E(n3){return typeof n3!="object"||n3==null||n3.__b>0?n3:g(n3)?n3.map(E):n3.constructor!==void 0?null:m({},n3)}function G(u4,t5,i3,r3,o4,e3,f4,c3,a3){var s3,h3,p3,v3,y3,w3,_3,m4=i3.props||d,k3=t5.props,x2=t5.type;if(x2=="svg"?o4="http://www.w3.org/2000/svg":x2=="math"?o4="http://www.w3.org/1998/Math/MathML":o4||(o4="http://www.w3.org/1999/xhtml"),e3!=null){for(s3=0;s3<e3.length;s3++)if((y3=e3[s3])&&"setAttribute"in y3==!!x2&&(x2?y3.localName==x2:y3.nodeType==3)){u4=y3,e3[s3]=null;break}}if(u4==null){if(x2==null)return document.createTextNode(k3);u4=document.createElementNS(o4,x2,k3.is&&k3),c3&&(l.__m&&l.__m(t5,e3),c3=!1),e3=null}if(x2==null)m4===k3||c3&&u4.data==k3||(u4.data=k3);else{if(e3=x2=="textarea"&&k3.defaultValue!=null?null:e3&&n.call(u4.childNodes),!c3&&e3!=null)for(m4={},s3=0;s3<u4.attributes.length;s3++)m4[(y3=u4.attributes[s3]).name]=y3.value;for(s3 in m4)y3=m4[s3],s3=="dangerouslySetInnerHTML"?p3=y3:s3=="children"||s3 in k3||s3=="value"&&"defaultValue"in k3||s3=="checked"&&"defaultChecked"in k3||N(u4,s3,null,y3,o4);for(s3 in k3)y3=k3[s3],s3=="children"?v3=y3:s3=="dangerouslySetInnerHTML"?h3=y3:s3=="value"?w3=y3:s3=="checked"?_3=y3:c3&&typeof y3!="function"||m4[s3]===y3||N(u4,s3,y3,m4[s3],o4);if(h3)c3||p3&&(h3.__html==p3.__html||h3.__html==u4.innerHTML)||(u4.innerHTML=h3.__html),t5.__k=[];else if(p3&&(u4.innerHTML=""),L(t5.type=="template"?u4.content:u4,g(v3)?v3:[v3],t5,i3,r3,x2=="foreignObject"?"http://www.w3.org/1999/xhtml":o4,e3,f4,e3?e3[0]:i3.__k&&$(i3,0),c3,a3),e3!=null)for(s3=e3.length;s3--;)b(e3[s3]);c3&&x2!="textarea"||(s3="value",x2=="progress"&&w3==null?u4.removeAttribute("value"):w3!=null&&(w3!==u4[s3]||x2=="progress"&&!w3||x2=="option"&&w3!=m4[s3])&&N(u4,s3,w3,m4[s3],o4),s3="checked",_3!=null&&_3!=u4[s3]&&N(u4,s3,_3,m4[s3],o4))}return u4}function J(n3,u4,t5){try{if(typeof n3=="function"){var i3=typeof n3.__u=="function";i3&&n3.__u(),i3&&u4==null||(n3.__u=n3(u4))}else n3.current=u4}catch(n4){l.__e(n4,t5)}}function K(n3,u4,t5){var i3,r3;if(l.unmount&&l.unmount(n3),(i3=n3.ref)&&(i3.current&&i3.current!=n3.__e||J(i3,null,u4)),(i3=n3.__c)!=null){if(i3.componentWillUnmount)try{i3.componentWillUnmount()}catch(n4){l.__e(n4,u4)}i3.base=i3.__P=i3.__n=null}if(i3=n3.__k)for(r3=0;r3<i3.length;r3++)i3[r3]&&K(i3[r3],u4,t5||typeof n3.type!="function");t5||b(n3.__e),n3.__c=n3.__=n3.__e=void 0}function Q(n3,l3,u4){return this.constructor(n3,u4)}function R(u4,t5,i3){var r3,o4,e3,f4;t5==document&&(t5=document.documentElement),l.__&&l.__(u4,t5),o4=(r3=typeof i3=="function")?null:i3&&i3.__k||t5.__k,e3=[],f4=[],q(t5,u4=(!r3&&i3||t5).__k=k(S,null,[u4]),o4||d,d,t5.namespaceURI,!r3&&i3?[i3]:o4?null:t5.firstChild?n.call(t5.childNodes):null,e3,!r3&&i3?i3:o4?o4.__e:t5.firstChild,r3,f4),D(e3,u4,f4),u4.props.children=null}n=w.slice,l={__e:function(n3,l3,u4,t5){for(var i3,r3,o4;l3=l3.__;)if((i3=l3.__c)&&!i3.__)try{if((r3=i3.constructor)&&r3.getDerivedStateFromError!=null&&(i3.setState(r3.getDerivedStateFromError(n3)),o4=i3.__d),i3.componentDidCatch!=null&&(i3.componentDidCatch(n3,t5||{}),o4=i3.__d),o4)return i3.__E=i3}catch(l4){n3=l4}throw n3}},u=0,t=function(n3){return n3!=null&&n3.constructor===void 0},C.prototype.setState=function(n3,l3){var u4;u4=this.__s!=null&&this.__s!=this.state?this.__s:this.__s=m({},this.state),typeof n3=="function"&&(n3=n3(m({},u4),this.props)),n3&&m(u4,n3),n3!=null&&this.__v&&(l3&&this._sb.push(l3),A(this))},C.prototype.forceUpdate=function(n3){this.__v&&(this.__e=!0,n3&&this.__h.push(n3),A(this))},C.prototype.render=S,i=[],o=typeof Promise=="function"?Promise.prototype.then.bind(Promise.resolve()):setTimeout,e=function(n3,l3){return n3.__v.__b-l3.__v.__b},H.__r=0,f=Math.random().toString(8),c="__d"+f,a="__a"+f,s=/(PointerCapture)$|Capture$/i,h=0,p=V(!1),v=V(!0),y=0;var n2=function(t5,s3,r3,e3){var u4;s3[0]=0;for(var h3=1;h3<s3.length;h3++){var p3=s3[h3++],a3=s3[h3]?(s3[0]|=p3?1:2,r3[s3[h3++]]):s3[++h3];p3===3?e3[0]=a3:p3===4?e3[1]=Object.assign(e3[1]||{},a3):p3===5?(e3[1]=e3[1]||{})[s3[++h3]]=a3:p3===6?e3[1][s3[++h3]]+=a3+"":p3?(u4=t5.apply(a3,n2(t5,a3,r3,["",null])),e3.push(u4),a3[0]?s3[0]|=2:(s3[h3-2]=0,s3[h3]=u4)):e3.push(a3)}return e3},t2=new Map;function htm_module_default(s3){var r3=t2.get(this);return r3||(r3=new Map,t2.set(this,r3)),(r3=n2(this,r3.get(s3)||(r3.set(s3,r3=(function(n3){for(var t5,s4,r4=1,e3="",u4="",h3=[0],p3=function(n4){r4===1&&(n4||(e3=e3.replace(/^\s*\n\s*|\s*\n\s*$/g,"")))?h3.push(0,n4,e3):r4===3&&(n4||e3)?(h3.push(3,n4,e3),r4=2):r4===2&&e3==="..."&&n4?h3.push(4,n4,0):r4===2&&e3&&!n4?h3.push(5,0,!0,e3):r4>=5&&((e3||!n4&&r4===5)&&(h3.push(r4,0,e3,s4),r4=6),n4&&(h3.push(r4,n4,0,s4),r4=6)),e3=""},a3=0;a3<n3.length;a3++){a3&&(r4===1&&p3(),p3(a3));for(var l3=0;l3<n3[a3].length;l3++)t5=n3[a3][l3],r4===1?t5==="<"?(p3(),h3=[h3],r4=3):e3+=t5:r4===4?e3==="--"&&t5===">"?(r4=1,e3=""):e3=t5+e3[0]:u4?t5===u4?u4="":e3+=t5:t5==='"'||t5==="'"?u4=t5:t5===">"?(p3(),r4=1):r4&&(t5==="="?(r4=5,s4=e3,e3=""):t5==="/"&&(r4<5||n3[a3][l3+1]===">")?(p3(),r4===3&&(h3=h3[0]),r4=h3,(h3=h3[0]).push(2,0,r4),r4=0):t5===" "||t5==="	"||t5===`
`||t5==="\r"?(p3(),r4=2):e3+=t5),r4===3&&e3==="!--"&&(r4=4,h3=h3[0])}return p3(),h3})(s3)),r3),arguments,[])).length>1?r3:r3[0]}var m2=htm_module_default.bind(k);var THUMB=matchMedia("(pointer: coarse), (max-width: 700px)").matches?44:24;function isDark(start){for(let at=start;at;at=at.parentNode||at.host){if(!(at instanceof Element))continue;let rgba=getComputedStyle(at).backgroundColor.match(/[\d.]+/g)?.map(Number);if(rgba&&(rgba.length<4||rgba[3]>0))return rgba[0]*.3+rgba[1]*.6+rgba[2]*.1<128}return document.body.matches(".vscode-dark, .vscode-high-contrast:not(.vscode-high-contrast-light)")}var pages_default=`/* The pages of a lab. The colours and the controls are those of workbench.css. */

.icon {
  flex: none;
  vertical-align: -2px;
}

/* Runs */
.wb .sheet button.waits {
  display: block;
}
.wb .sheet button.waits.warn {
  color: var(--warn);
  font-weight: 600;
}

/* Graphs */
.wb .pic {
  margin: 8px 0;
  padding: 8px;
  overflow: auto;
  border: 1px solid var(--line);
  border-radius: 8px;
  background: var(--paper);
}
.wb .pic svg {
  display: block;
  max-width: 100%;
  height: auto;
}
.wb .sides > div {
  min-width: 0;
}
.wb .sides.versions {
  grid-template-columns: repeat(auto-fit, minmax(min(360px, 100%), 1fr));
}
.wb .sides.versions > div {
  display: grid;
  grid-template-rows: auto 1fr auto;
  grid-template-columns: minmax(0, 1fr);
}
.wb .sides.versions h3 {
  font-size: 13px;
}

/* Drafts */
.wb .draft {
  margin-bottom: 24px;
}
.wb .conflict {
  margin: 8px 0;
  padding: 0 14px 8px;
  border: 1px solid var(--line);
  border-left: 4px solid var(--warn);
  border-radius: 8px;
  background: var(--paper);
}
`;var table_default=`/* The table of all screens. */
.hx-table {
  position: relative;
  overflow: auto;
}
.hx-table table {
  width: 100%;
  border-collapse: separate;
  border-spacing: 0;
  overflow-wrap: break-word;
}
.hx-table caption {
  padding: 6px 0;
  font-weight: 600;
  text-align: left;
}
.hx-table small {
  color: var(--dim);
  font-weight: 400;
}
.hx-table :is(th, td) {
  padding: 4px 6px;
  border-bottom: 1px solid var(--line);
  text-align: left;
  vertical-align: baseline;
}
.hx-table th {
  font-weight: 600;
  white-space: nowrap;
}
.hx-table thead th {
  color: var(--dim);
  font-weight: 400;
}
.hx-table th small {
  display: block;
}
.hx-table .number {
  font-variant-numeric: tabular-nums;
  text-align: right;
}
.hx-table :is(.number, .line) {
  white-space: nowrap;
}
.hx-table .note {
  font-weight: 400;
  white-space: normal;
}
.hx-table tr[aria-current] {
  background: color-mix(in srgb, var(--accent) 10%, var(--paper));
}
.hx-table.selects tbody tr {
  cursor: pointer;
}
.hx-table.selects tbody tr:hover:not([aria-current]) {
  background: var(--ground);
}
.hx-table table thead th > button,
.hx-table.even table th > button {
  width: 100%;
  min-height: 24px;
  padding: 0;
  border: 0;
  background: none;
  text-align: inherit;
}
.hx-table [aria-sort="ascending"] button::after {
  content: " \u2191";
}
.hx-table [aria-sort="descending"] button::after {
  content: " \u2193";
}
.hx-table.headless thead {
  position: absolute;
  width: 1px;
  height: 1px;
  overflow: hidden;
  clip-path: inset(50%);
}

/* All rows have one height, from which those in sight are computed. */
.hx-table.even table {
  table-layout: fixed;
}
.hx-table.even :is(th, td) {
  height: var(--row);
  padding-block: 0;
  overflow: hidden;
  font-weight: 400;
  text-overflow: ellipsis;
  vertical-align: middle;
  white-space: nowrap;
}
.hx-table.even thead th {
  position: sticky;
  top: 0;
  background: var(--paper);
}
.hx-table.even table th > button {
  height: calc(var(--row) - 1px);
}

/* In a frame */
.hx-table.sheet {
  margin: 8px 0;
  border: 1px solid var(--line);
  border-radius: 8px;
  background: var(--paper);
}
.hx-table.sheet :is(th, td) {
  padding: 8px 12px;
}
.hx-table.sheet thead th {
  font-size: 12px;
}
.hx-table.sheet tbody tr:last-child > * {
  border-bottom: 0;
}

@media (pointer: coarse), (width <= 700px) {
  .hx-table table thead th > button {
    min-height: 44px;
  }
}

/* On a phone each row is a block, with the column's head before each cell. */
@media (width <= 700px) {
  .hx-table.sheet:not(.stacks) :is(th, td) {
    padding-inline: 7px;
  }
  .hx-table.stacks :is(table, tbody, tr, th, td) {
    display: block;
  }
  .hx-table.stacks thead {
    position: absolute;
    width: 1px;
    height: 1px;
    overflow: hidden;
    clip-path: inset(50%);
  }
  .hx-table.stacks tbody tr {
    padding: 8px 12px;
  }
  .hx-table.stacks tbody tr + tr {
    border-top: 1px solid var(--line);
  }
  .hx-table.stacks tbody :is(th, td) {
    padding: 0;
    border: 0;
  }
  .hx-table.stacks tbody td {
    display: flow-root;
    padding: 2px 0 2px 8.5em;
    text-align: left;
    white-space: normal;
  }
  .hx-table.stacks tbody td::before {
    content: attr(data-head);
    float: left;
    width: 8em;
    margin-left: -8.5em;
    color: var(--dim);
  }
  .hx-table.stacks tbody td:has(button)::before {
    padding-top: 12px;
  }
  .hx-table.stacks tbody td:empty {
    display: none;
  }
}
`;var base_default=`/* Colours and controls of the diff, the card, the review and the board. The workbench sets the same colours itself. */
.hx-root {
  --ink: var(--hexdag-ink, #1f2328);
  --dim: var(--hexdag-dim, #57606a);
  --line: var(--hexdag-line, #d8dee4);
  --ground: var(--hexdag-ground, #f8f9fb);
  --paper: var(--hexdag-paper, #fff);
  --soft: var(--hexdag-soft, #eef1f4);
  --accent: var(--hexdag-accent, #0b57d0);
  --ok: var(--hexdag-ok, #0f7045);
  --bad: var(--hexdag-bad, #b42318);
  --warn: var(--hexdag-warn, #7d4e00);
  --plan: var(--hexdag-plan, #7a3e9d);
  container-type: inline-size;
  color: var(--ink);
  color-scheme: light;
  font:
    13px/1.45 var(--hexdag-font, system-ui),
    sans-serif;
  text-align: left;
  overflow-wrap: anywhere;
}
.hx-root.dark {
  --ink: var(--hexdag-ink, #e8eaed);
  --dim: var(--hexdag-dim, #b3bac2);
  --line: var(--hexdag-line, #3d434b);
  --ground: var(--hexdag-ground, #17191c);
  --paper: var(--hexdag-paper, #1e2024);
  --soft: var(--hexdag-soft, #2a2e34);
  --accent: var(--hexdag-accent, #8ab4f8);
  --ok: var(--hexdag-ok, #74d3a5);
  --bad: var(--hexdag-bad, #ffa094);
  --warn: var(--hexdag-warn, #f0c36d);
  --plan: var(--hexdag-plan, #d4a5ee);
  color-scheme: dark;
}

.hx-part,
.hx-part * {
  box-sizing: border-box;
}

.hx-part h2,
.hx-part h3 {
  margin: 0;
  font-size: 16px;
  line-height: 1.3;
}

.hx-part p {
  margin: 4px 0;
}

.hx-part pre,
.hx-part code {
  margin: 0;
  font:
    12px/1.5 "SF Mono",
    Menlo,
    Consolas,
    monospace;
  font-variant-ligatures: none;
  white-space: pre-wrap;
}

.hx-part blockquote {
  margin: 8px 0;
  padding: 8px 10px;
  border-radius: 6px;
  background: var(--soft);
}

.hx-part summary {
  cursor: pointer;
  align-content: center;
}

.hx-part .dim {
  color: var(--dim);
}

.hx-part .ok {
  color: var(--ok);
}

.hx-part .bad {
  color: var(--bad);
}

.hx-part .warn {
  color: var(--warn);
}

.hx-part :focus-visible {
  outline: 2px solid var(--accent);
  outline-offset: -1px;
}

.hx-part button,
.hx-part input,
.hx-part select {
  min-height: 30px;
  padding: 4px 10px;
  border: 1px solid var(--line);
  border-radius: 6px;
  background: var(--paper);
  color: inherit;
  font: inherit;
}

.hx-part input[type="checkbox"] {
  min-height: 0;
}

.hx-part input::placeholder {
  color: var(--dim);
  opacity: 1;
}

.hx-part button {
  cursor: pointer;
}

.hx-part button:hover {
  background: var(--soft);
}

.hx-part button[disabled] {
  opacity: 0.6;
  cursor: default;
}

.hx-part button.primary {
  border-color: #0f7045;
  background: #0f7045;
  color: #fff;
  font-weight: 600;
}

.hx-part button.leading {
  border-color: #0b57d0;
  background: #0b57d0;
  color: #fff;
  font-weight: 600;
}

.hx-part button.danger {
  border-color: var(--bad);
  background: var(--paper);
  color: var(--bad);
}

.hx-part button.link {
  min-height: 24px;
  padding: 0;
  border: 0;
  background: none;
  color: var(--accent);
  text-align: left;
}

.hx-part button.link:hover {
  text-decoration: underline;
}

.hx-part .choice {
  display: inline-flex;
  flex-wrap: wrap;
  padding: 2px;
  border-radius: 8px;
  background: var(--soft);
}

.hx-part .choice button {
  min-height: 24px;
  padding: 1px 9px;
  border-color: transparent;
  background: none;
  color: var(--dim);
  white-space: nowrap;
}

.hx-part .choice button[aria-pressed="true"] {
  border-color: var(--line);
  background: var(--paper);
  color: var(--ink);
}

.hx-part .pill {
  display: inline-flex;
  gap: 4px;
  align-items: center;
  padding: 1px 9px;
  border-radius: 11px;
  background: color-mix(in srgb, currentColor 11%, var(--paper));
  font-size: 12px;
  font-weight: 600;
}

.hx-part .pill.running {
  color: var(--accent);
}

.hx-part .figure-text {
  font-variant-numeric: tabular-nums;
  white-space: nowrap;
}

.hx-part .doubts {
  margin: 0;
  padding: 4px 12px;
  background: color-mix(in srgb, #e69f00 12%, var(--paper));
  list-style: none;
}

.hx-part .doubts li {
  display: flex;
  gap: 8px;
  margin: 4px 0;
}

.hx-part .doubts svg {
  flex: none;
  margin-top: 2px;
  color: var(--warn);
}

.hx-part .doubts b {
  color: var(--warn);
}

.hx-part p.barred {
  display: flex;
  flex: 1 1 280px;
  gap: 6px;
}

.hx-part .barred svg {
  flex: none;
  margin-top: 2px;
}

.hx-part .title-row {
  display: flex;
  flex-wrap: wrap;
  gap: 2px 10px;
  align-items: center;
}

.hx-part .panel {
  min-width: 0;
  padding: 10px 16px;
  border: 1px solid var(--line);
  border-radius: 8px;
  background: var(--paper);
}

.hx-part .panel h3 {
  font-size: 14px;
}

.hx-part .terms {
  padding-top: 8px;
  overflow: hidden;
  border: 1px solid var(--line);
  border-radius: 8px;
  background: var(--paper);
}

.hx-part .terms > b {
  padding: 0 12px;
}

.hx-part .allows {
  margin: 2px 0 8px;
  padding: 0 12px 0 30px;
}

.hx-part .allows li {
  margin: 2px 0;
}

@media (pointer: coarse), (max-width: 700px) {
  .hx-part button,
  .hx-part button.link,
  .hx-part .choice button,
  .hx-part select,
  .hx-part summary,
  .hx-part input:not([type="checkbox"]) {
    min-height: 44px;
  }

  /* A link in a sentence is as easy to hit, but does not spread its lines. */
  .hx-part p button.link {
    margin: -12px 0;
  }
}
`;var card_default=`/* The card of a proposal or a question, and its parts. */
.hx-part.card {
  margin: 0 0 12px;
  padding: 10px 14px 0;
  border: 1px solid var(--line);
  border-left: 4px solid var(--ok);
  border-radius: 8px;
  background: var(--paper);
}

.hx-part.card.middle {
  border-left-color: #d49a00;
}

.hx-part.card.high {
  border-left-color: #c5341f;
}

.hx-part.card.question {
  border-left-color: var(--accent);
}

.hx-part.card .about b {
  display: inline-block;
}

.hx-part.card footer {
  position: sticky;
  bottom: var(--sticky-bottom, 0);
  display: flex;
  flex-wrap: wrap;
  gap: 6px;
  margin-top: 8px;
  padding: 8px 0 10px;
  border-top: 1px solid var(--line);
  background: var(--paper);
}

.hx-part.card footer .reason,
.hx-part footer .said {
  flex: 1 1 100%;
  min-width: 0;
  margin: 0;
}

.hx-part.card footer button {
  padding-inline: 8px;
}

.hx-part.routine .after {
  display: contents;
}

.hx-part .objective {
  font-weight: 600;
}

.hx-part .limit {
  display: block;
  margin: 6px 0;
}

.hx-part .limit input {
  width: 6em;
}

.hx-part.changes {
  max-height: 220px;
  margin: 0;
  padding: 6px 0;
  overflow: auto;
  font:
    12px/1.5 "SF Mono",
    Menlo,
    Consolas,
    monospace;
  white-space: pre-wrap;
}

.hx-part .whole {
  max-height: 300px;
  overflow: auto;
}

.hx-part.decided {
  margin: 0 0 6px;
  padding: 6px 0;
  border-bottom: 1px solid var(--line);
}

/* Consequences */
.hx-part .consequences {
  display: flex;
  flex-wrap: wrap;
  gap: 4px 24px;
  margin: 8px 0;
}

.hx-part .under .consequences {
  display: grid;
  grid-template-columns: repeat(auto-fill, minmax(150px, 1fr));
  column-gap: 12px;
}

.hx-part .consequences dt {
  color: var(--dim);
}

.hx-part .consequences dd {
  margin: 0;
  text-align: left;
}

/* In a list */
.hx-part .compact {
  display: grid;
  grid-template: "what what" auto "body body" auto "facts deciding" auto / minmax(0, 1fr) auto;
  gap: 0 24px;
  padding-bottom: 8px;
}

.hx-part.routine .compact {
  grid-template: "what deciding" auto "facts deciding" auto "body body" auto / minmax(0, 1fr) auto;
}

.hx-part .compact .what {
  grid-area: what;
}

.hx-part .compact .body {
  grid-area: body;
}

.hx-part .compact .effects {
  grid-area: facts;
}

.hx-part .deciding {
  grid-area: deciding;
  padding-top: 8px;
  text-align: right;
}

.hx-part .buttons {
  display: inline-flex;
  flex-wrap: wrap;
  gap: 6px;
}

@container (max-width: 700px) {
  .hx-part .compact {
    grid-template: "what" auto "body" auto "facts" auto "deciding" auto / minmax(0, 1fr);
  }

  .hx-part.routine .compact {
    grid-template: "what" auto "facts" auto "deciding" auto "body" auto / minmax(0, 1fr);
  }

  .hx-part .compact.leads-on {
    grid-template: "what" auto "body" auto "deciding" auto "facts" auto / minmax(0, 1fr);
  }

  .hx-part .deciding {
    text-align: left;
  }
}

/* Evidence */
.hx-part .evidence {
  overflow: hidden;
  border: 1px solid var(--line);
  border-radius: 8px;
  background: var(--paper);
}

.hx-part:not(.review) .evidence,
.hx-part.card .terms {
  margin: 8px 0;
}

.hx-part .measures {
  display: flex;
  flex-wrap: wrap;
  gap: 1px;
  background: var(--line);
}

.hx-part .measures > div {
  flex: 1 1 230px;
  padding: 6px 14px;
  background: var(--paper);
}

.hx-part .measures > div > :first-child {
  display: flex;
  flex-wrap: wrap;
  gap: 0 8px;
  align-items: center;
  min-height: 20px;
}

.hx-part .measures .change {
  margin: 0;
  font-size: 16px;
  font-variant-numeric: tabular-nums;
}

.hx-part .measures strong {
  font-size: 22px;
}

.hx-part .measures .share {
  font-size: 14px;
  font-weight: 600;
}

.hx-part .measures small {
  font-size: 12px;
  white-space: nowrap;
}

.hx-part .evidence > p {
  margin: 0;
  padding: 6px 14px;
  border-top: 1px solid var(--line);
}

/* On a phone, the button that leads to the whole evidence stays on the first screen. */
@media (width <= 700px) {
  .leads-on .basis {
    display: none;
  }
}

.hx-part .side-effects {
  display: flex;
  flex-wrap: wrap;
  gap: 0 20px;
}

.hx-part .interval {
  display: block;
  width: 100%;
  max-width: 320px;
  height: 36px;
  overflow: visible;
}

.interval .axis {
  stroke: var(--line);
}

.interval .zero {
  stroke: var(--dim);
  stroke-dasharray: 2 2;
}

.interval .range {
  stroke: currentColor;
  stroke-width: 7;
  stroke-linecap: round;
}

.interval text {
  fill: var(--dim);
  font-size: 11px;
}

.interval .left {
  text-anchor: end;
}

.interval .middle {
  text-anchor: middle;
}

/* Votes */
.hx-part .vote {
  display: grid;
  grid-template-columns: 16px minmax(0, 1fr) auto;
  gap: 0 8px;
  margin: 6px 0;
}

.hx-part .vote svg {
  margin-top: 1px;
  color: var(--dim);
}

.hx-part .vote p {
  grid-column: 2 / 4;
  margin: 0;
}

.hx-part .tally {
  position: relative;
  height: 8px;
  margin: 6px 0;
  border-radius: 3px;
  background: var(--line);
}

.hx-part .tally i {
  position: absolute;
  top: 0;
  bottom: 0;
}

.hx-part .tally .yes {
  left: 0;
  background: #0f7045;
}

.hx-part .tally .no {
  right: 0;
  background: #c5341f;
}

.hx-part .tally .tick {
  top: -3px;
  bottom: -3px;
  width: 2px;
  background: var(--ink);
}

/* Parameters, and the fields of a question */
.hx-part .parameters td input {
  width: 100%;
  min-width: 5em;
  padding: 2px 6px;
  text-overflow: ellipsis;
}

.hx-part .parameters th input {
  margin-left: 0;
  vertical-align: -5px;
}

.hx-part .fields {
  display: grid;
  grid-template-columns: max-content minmax(0, 1fr);
  gap: 6px 12px;
  align-items: center;
  width: 100%;
  max-width: 420px;
}

.hx-part .fields label {
  display: contents;
}

.hx-part .fields input[type="checkbox"] {
  width: 18px;
  height: 18px;
  margin: 6px 0;
}

.hx-part .fields .reason,
.hx-part .fields button {
  grid-column: 1 / 3;
}

.hx-part .fields button {
  justify-self: start;
}
`;var diff_default=`/* A diff. Lines wrap, blanks included, and each further row of a line has an arrow in place of its number. */
.diff-bar {
  display: flex;
  flex-wrap: wrap;
  gap: 2px 14px;
  align-items: center;
  margin: 6px 0;
}

.diff-bar > :first-child {
  flex: 1;
}

.diff-file {
  margin: 6px 0 8px;
  overflow: hidden;
  border: 1px solid var(--line);
  border-radius: 8px;
  background: var(--paper);
}

.diff-head {
  display: flex;
  flex-wrap: wrap;
  gap: 0 10px;
  padding: 6px 12px;
  border-bottom: 1px solid var(--line);
  background: var(--ground);
}

.diff-gap {
  padding: 1px 12px;
  background: color-mix(in srgb, var(--accent) 6%, var(--paper));
  color: var(--dim);
  font-size: 12px;
}

/* Of a long diff, the browser lays out only the parts near the screen. */
@supports (content-visibility: auto) {
  .diff-chunk + .diff-chunk,
  .diff-file + .diff-file .diff-chunk:has(+ .diff-chunk) {
    content-visibility: auto;
    contain-intrinsic-block-size: auto 720px;
  }
}

.diff-row {
  display: flex;
}

.diff-line {
  position: relative;
  flex: 1 1 0;
  min-width: 0;
  min-height: 18px;
  padding: 0 8px 0 54px;
  font:
    12px/18px "SF Mono",
    Menlo,
    Consolas,
    monospace;
}

.diff-line + .diff-line {
  border-left: 1px solid var(--line);
}

.diff-line::before {
  content: attr(data-number);
  position: absolute;
  left: 0;
  width: 34px;
  color: var(--dim);
  text-align: right;
  white-space: nowrap;
}

.diff-line > code::after {
  content: "";
  position: absolute;
  inset: 18px auto 0 -32px;
  width: 16px;
  background: url("data:image/svg+xml,%3Csvg xmlns='http://www.w3.org/2000/svg' width='16' height='18'%3E%3Cpath d='M4 4v6h8m-3-3 3 3-3 3' fill='none' stroke='%23888' stroke-width='1.3'/%3E%3C/svg%3E")
    repeat-y;
}

.diff-line > i {
  position: absolute;
  left: 40px;
  font-style: normal;
}

.diff .diff-line > code {
  position: relative;
  display: block;
  padding-left: var(--indent);
  text-indent: calc(-1 * var(--indent));
  font: inherit;
  font-variant-ligatures: none;
  white-space: break-spaces;
  overflow-wrap: anywhere;
}

.diff-line.added {
  background: color-mix(in srgb, #1a9c5b 11%, var(--paper));
}

.diff-line.removed {
  background: color-mix(in srgb, #e5483a 11%, var(--paper));
}

.diff-line.none {
  background: var(--ground);
}

.diff-line mark {
  color: inherit;
}

.diff-line.added mark {
  background: color-mix(in srgb, #1a9c5b 36%, var(--paper));
}

.diff-line.removed mark {
  background: color-mix(in srgb, #e5483a 32%, var(--paper));
}

.diff .py-keyword,
.diff .py-meta {
  color: var(--bad);
}

.diff .py-title,
.diff .py-built_in,
.diff .py-type {
  color: var(--plan);
}

.diff .py-string {
  color: var(--accent);
}

.diff .py-number,
.diff .py-literal {
  color: var(--warn);
}

.diff .py-comment {
  color: var(--dim);
}

.diff .unseen {
  font-weight: 600;
}
`;var review_default=`/* The page Review. Only \`.reading\` scrolls, so the buttons below it never cover a line. */
.hx-part.review {
  display: flex;
  flex-direction: column;
  min-height: 0;
  outline: 0;
}

.review .reading {
  position: relative;
  flex: 1;
  min-height: 0;
  overflow: auto;
}

.review .heading {
  padding: 12px 24px 8px;
  border-bottom: 1px solid var(--line);
  background: var(--paper);
}

.review .heading h2 {
  font-size: 20px;
}

.review .panels {
  display: flex;
  flex-direction: column;
  gap: 12px;
  padding: 12px 24px 0;
}

.review .panels > .doubts {
  border-radius: 8px;
}

.review .panels > .diff {
  margin-top: -6px;
}

.review .end {
  height: 12px;
  margin-top: -24px;
}

.review .columns {
  display: grid;
  grid-template-columns: minmax(0, 2fr) minmax(0, 1fr);
  gap: 12px;
}

.hx-part.review .measures > div {
  padding: 8px 16px;
}

.hx-part.review .measures .change {
  font-size: 20px;
}

.hx-part.review .measures strong {
  font-size: 30px;
  line-height: 1.3;
}

.review .title-row > .link {
  margin-left: auto;
}

.review .steps {
  display: grid;
  grid-template-columns: 3.2em minmax(0, 1fr) 14% auto;
  column-gap: 8px;
  margin: 4px 0 0;
  padding: 0;
  list-style: none;
}

.review .steps li {
  display: grid;
  grid-column: 1 / -1;
  grid-template-columns: subgrid;
  align-items: center;
  padding: 3px 0;
  border-bottom: 1px solid var(--line);
}

.review .gain i {
  display: block;
  min-width: 2px;
  height: 8px;
  margin-left: auto;
  border-radius: 2px;
  background: currentColor;
}

.review .figure-cell {
  text-align: right;
}

.review .remark {
  margin: 8px 0;
  padding-left: 10px;
  border-left: 3px solid var(--line);
}

.review .remark.request {
  border-left-color: #d49a00;
}

.review .remark p {
  margin: 0;
}

.review > footer {
  display: flex;
  flex-wrap: wrap;
  gap: 6px 8px;
  align-items: center;
  padding: 10px 24px;
  border-top: 1px solid var(--line);
  background: var(--paper);
}

.review > footer .outlook {
  flex: 1 1 240px;
  margin: 0;
}

.review > footer .reason {
  flex: 2 1 200px;
  min-width: 0;
}

.review > footer > button {
  padding: 6px 14px;
  white-space: nowrap;
}

.review .pull {
  display: block;
}

@container (max-width: 860px) {
  .review .columns {
    grid-template-columns: minmax(0, 1fr);
  }

  .review > footer .outlook {
    flex-basis: 100%;
  }
}

@container (max-width: 600px) {
  .review .heading,
  .review .panels,
  .review > footer {
    padding-inline: 10px;
  }

  .review .heading h2 {
    font-size: 17px;
  }

  .hx-part.review .panel {
    padding-inline: 12px;
  }

  .review .steps {
    grid-template-columns: 2.4em minmax(0, 1fr) 10% min-content;
  }

  .review > footer {
    padding-block: 6px;
  }

  .review > footer .reason {
    flex-basis: 100%;
  }

  .review > footer > button {
    flex: 1 1 auto;
    padding-inline: 6px;
  }
}
`;var DIFF_STYLE=base_default+diff_default,TABLE_STYLE=DIFF_STYLE+table_default,CARD_STYLE=TABLE_STYLE+card_default,REVIEW_STYLE=CARD_STYLE+review_default;var board_default=`/* The board of a study. On the page Studies it fills the window; elsewhere its columns have a height of their own. */
.hx-part.studies {
  display: flex;
  flex-direction: column;
  padding: 12px 24px;
  gap: 6px;
}

.hx-part.board {
  display: flex;
  flex: 1;
  flex-direction: column;
  gap: 12px;
  min-width: 0;
}

.board > header {
  display: flex;
  flex-wrap: wrap;
  gap: 4px 16px;
  align-items: center;
  justify-content: space-between;
  margin-bottom: -4px;
}

.board > header > :first-child {
  flex: 1 1 320px;
}

.hx-part.board > header h2 {
  font-size: 20px;
}

.board-buttons {
  display: flex;
  flex-wrap: wrap;
  gap: 8px;
}

.board .limits {
  overflow: hidden;
  border: 1px solid var(--line);
  border-radius: 8px;
  background: var(--paper);
}

.board .gauges {
  display: flex;
  flex-wrap: wrap;
  gap: 1px;
  padding-bottom: 1px;
  background: var(--line);
}

.board .gauges > div {
  flex: 1 1 150px;
  padding: 6px 16px 8px;
  background: var(--paper);
}

.board .gauges > :first-child {
  flex: 2 1 260px;
}

.board .gauges p {
  margin: 2px 0;
}

.board .gauges strong {
  font-size: 28px;
  line-height: 1.15;
}

.board .gauge {
  height: 5px;
  margin-top: 6px;
  overflow: hidden;
  border-radius: 3px;
  background: var(--soft);
}

.board .gauge i {
  display: block;
  height: 100%;
  background: var(--accent);
}

.board .control {
  padding: 4px 16px;
  border-bottom: 1px solid var(--line);
}

.board .control p {
  margin: 2px 0;
}

.board .limits > .doubts {
  padding-inline: 16px;
}

/* Green is for a gain that the holdout has confirmed, or still may. */
.board.unconfirmed :is(.gauges, .legend, .progress-chart, .ledger, .figures, .outcome) {
  --ok: var(--ink);
}

.board .limits > details > summary {
  padding: 5px 16px;
}

.board .limits .terms {
  padding: 0;
  border: 0;
  border-radius: 0;
}

.board-columns {
  display: grid;
  flex: 1;
  grid-template-columns: minmax(0, 1fr);
  gap: 12px;
}

.board-columns > div {
  display: flex;
  flex-direction: column;
  gap: 12px;
  min-width: 0;
  min-height: 0;
}

.board .outcome {
  display: inline-flex;
  gap: 4px;
  align-items: center;
  vertical-align: top;
}

.board .running {
  color: var(--accent);
}

.wb.single > .board,
.wb.single > .board-note {
  padding: 12px;
}

/* The chart */
.board .legend {
  margin-left: auto;
}

.board .legend i {
  margin-left: 6px;
  font-style: normal;
}

.progress-chart {
  display: block;
  width: 100%;
  cursor: pointer;
  font-size: 11px;
}

.progress-chart .band {
  fill: color-mix(in srgb, var(--accent) 13%, var(--paper));
}

.board .legend .spread {
  display: inline-block;
  width: 12px;
  height: 8px;
}

.board .spread {
  background: rgb(230 159 0 / 25%);
  fill: rgb(230 159 0 / 18%);
}

.progress-chart .grid-line {
  stroke: var(--soft);
}

.progress-chart .tick-label {
  fill: var(--dim);
  text-anchor: end;
}

.progress-chart .record {
  fill: none;
  stroke: var(--ok);
  stroke-width: 2;
}

.progress-chart .branches {
  fill: none;
  stroke: var(--dim);
  opacity: 0.5;
}

.progress-chart .is-dropped {
  color: var(--dim);
}

.progress-chart .is-failed {
  color: var(--bad);
}

.progress-chart .is-running {
  color: var(--accent);
  stroke-dasharray: 3 2;
}

.progress-chart .dot {
  fill: var(--paper);
  stroke: currentColor;
}

.progress-chart .dot.is-kept,
.progress-chart .dot.is-best {
  fill: var(--ok);
  stroke: var(--ok);
}

.progress-chart .dot-label {
  fill: currentColor;
  font-size: 10px;
  font-weight: 600;
  text-anchor: middle;
}

.progress-chart .dot-label.is-kept,
.progress-chart .dot-label.is-best {
  fill: var(--paper);
}

/* The ledger */
.hx-part.board .ledger {
  display: flex;
  flex: 1;
  flex-direction: column;
  min-height: 0;
  padding: 8px 0 0;
  overflow: hidden;
}

.ledger > .title-row {
  justify-content: space-between;
  padding: 0 16px 2px;
}

.ledger .hx-table {
  max-height: 400px;
}

.hx-part .ledger > p {
  padding: 4px 16px;
}

.board .ledger .of-number {
  width: 64px;
  padding-left: 16px;
}

.board .ledger .of-outcome {
  width: 92px;
}

.board .ledger .of-by {
  width: 64px;
}

.board .ledger .of-score {
  width: calc(var(--score) + 16px);
}

.board .ledger .of-change {
  width: calc(var(--change) + 16px);
}

.board .ledger .of-metric {
  width: calc(var(--metric) + 16px);
}

.board .ledger .of-metric button {
  overflow: hidden;
  text-overflow: ellipsis;
}

.board .ledger .of-seconds {
  width: 76px;
  padding-right: 16px;
}

/* The selected experiment */
.experiment > .title-row > button {
  margin-left: auto;
}

.board .experiment blockquote {
  max-height: 120px;
  overflow: auto;
  white-space: pre-wrap;
}

.experiment .figures {
  display: flex;
  flex-wrap: wrap;
  gap: 4px 24px;
  margin: 8px 0;
}

.board .experiment .figures dd {
  margin: 0;
  font-size: 15px;
  font-weight: 600;
  text-align: left;
}

.experiment .figures small {
  font-size: 12px;
  font-weight: 400;
}

.board .went-wrong {
  margin: 8px 0;
  padding: 6px 10px;
  border-left: 3px solid var(--bad);
  background: color-mix(in srgb, var(--bad) 7%, var(--paper));
}

.board .went-wrong pre,
.board .outputs pre {
  max-height: 280px;
  padding: 6px 10px;
  overflow: auto;
}

.board .outputs pre {
  margin: 4px 0;
  border-radius: 6px;
  background: var(--soft);
}

.board .outputs img {
  max-width: 100%;
  max-height: 480px;
  background: #fff;
}

@container (min-width: 900px) {
  .board-columns {
    flex: 1 1 600px;
    grid-template: minmax(0, 1fr) / minmax(0, 3fr) minmax(0, 2fr);
    min-height: 0;
  }

  .studies .board-columns {
    flex-basis: 0;
    min-height: 500px;
  }

  .board-columns > * {
    contain: size;
  }

  .board .experiment {
    overflow: auto;
  }

  .ledger .hx-table {
    flex: 0 1 auto;
    max-height: none;
  }
}

@container (max-width: 600px) {
  .hx-part.studies {
    padding-inline: 10px;
  }

  .board .gauges > :first-child {
    flex-basis: 100%;
  }

  .board .gauges > div {
    flex-basis: 110px;
  }

  .ledger .of-by,
  .ledger .of-change,
  .ledger .of-seconds,
  .board .legend {
    display: none;
  }

  .board .ledger .of-number {
    width: 56px;
    padding-left: 12px;
  }
}
`;var workbench_default=`/* The workbench. One size for text, one for titles, one for the number that matters. Colour only where attention is needed. */
:host { display: block; width: 100%; min-width: 0; text-align: left }
.wb { --ink: #1f2328; --dim: #57606a; --line: #d8dee4; --ground: #f8f9fb; --paper: #ffffff; --soft: #eef1f4; --accent: #0b57d0; --ok: #0f7045; --bad: #b42318;
  --warn: #7d4e00; --plan: #7a3e9d; container-type: inline-size; color: var(--ink); background: var(--paper); font: 13px/1.45 system-ui, sans-serif; overflow-wrap: anywhere }
.wb.dark { --ink: #e8eaed; --dim: #b3bac2; --line: #3d434b; --ground: #17191c; --paper: #1e2024; --soft: #2a2e34; --accent: #8ab4f8; --ok: #74d3a5; --bad: #ffa094;
  --warn: #f0c36d; --plan: #d4a5ee; color-scheme: dark }
.wb.pages { height: 100dvh; display: grid; grid-template-columns: 68px minmax(0, 1fr) }
.wb * { box-sizing: border-box }
.wb h2, .wb h3 { font-size: 16px; line-height: 1.3; margin: 0 } .wb h4 { font-size: 13px; margin: 12px 0 4px } .wb p { margin: 4px 0 } .wb pre { margin: 0; font: 12px/1.5 ui-monospace, monospace; white-space: pre-wrap }
.dim { color: var(--dim) } .ok { color: var(--ok) } .bad { color: var(--bad) } .warn, .err { color: var(--warn) } .empty { color: var(--dim); padding: 8px 0 }
.wb small { font-size: 12px }
/* controls */
.wb button, .wb select, .wb input { font: inherit; color: inherit; background: var(--paper); border: 1px solid var(--line); border-radius: 6px; padding: 4px 10px; min-height: 30px }
.wb button { cursor: pointer } .wb button:hover { background: var(--soft) } .wb button[disabled] { opacity: .6; cursor: default }
.wb button.primary { background: #0f7045; border-color: #0f7045; color: #fff } .wb button.primary:hover { background: #0b5a37 } .wb button.danger { border-color: var(--bad); color: var(--bad) }
.wb button.link { border: 0; background: none; padding: 0; min-height: 24px; color: var(--accent); text-align: left } .wb button.link.bad { color: var(--bad) }
.wb input[type=checkbox] { min-height: 0; accent-color: #0f7045 } .wb input::placeholder { color: var(--dim); opacity: 1 }
.wb :focus-visible { outline: 2px solid var(--accent); outline-offset: 1px }
.chip { display: inline-block; border-radius: 10px; padding: 1px 9px; background: var(--soft); white-space: nowrap; font-size: 12px } .wb button.chip { border: 0; min-height: 24px; padding: 1px 9px; border-radius: 12px; font-size: 12px } .wb span.chip { line-height: 22px; border-radius: 12px }
.chip.failed, .chip.blocked { background: color-mix(in srgb, var(--bad) 14%, var(--paper)); color: var(--bad) } .chip.needs, .chip.suspended, .chip.stale, .chip.paused { background: color-mix(in srgb, var(--warn) 16%, var(--paper)); color: var(--warn) }
.chip.running { background: color-mix(in srgb, var(--accent) 13%, var(--paper)); color: var(--accent) } .chip.succeeded { color: var(--ok) }
.wb.dark .chip.running { color: var(--ink) }
.notice { margin: 0 !important; padding: 8px 16px; background: color-mix(in srgb, var(--warn) 16%, var(--paper)); color: var(--warn); font-weight: 600 }
/* tabs */
.tabs { display: flex; flex-wrap: wrap; gap: 0 16px; align-items: center; border-bottom: 1px solid var(--line); padding: 0 12px } .tabs > [role=tablist] { display: flex; gap: 2px; overflow-x: auto }
.wb [role=tab] { border: 0; border-radius: 0; background: none; color: var(--dim); padding: 8px; border-bottom: 2px solid transparent; white-space: nowrap; max-width: 230px; overflow: hidden; text-overflow: ellipsis }
.wb [role=tab][aria-selected=true] { color: var(--ink); font-weight: 600; border-color: var(--accent) }
/* navigation */
nav { background: var(--paper); border-right: 1px solid var(--line); display: flex; flex-direction: column; gap: 6px; padding: 8px 4px; min-width: 0 }
.wb nav button { border: 0; padding: 6px 0; display: grid; justify-items: center; font-size: 11px; position: relative; background: none; color: var(--dim) } nav .icon { margin-bottom: 3px }
.wb nav button[aria-current] { background: color-mix(in srgb, var(--accent) 12%, var(--paper)); color: var(--ink); font-weight: 600 }
.badge { position: absolute; top: 0; left: calc(50% + 7px); background: #f0c36d; color: #1f2328; border-radius: 9px; min-width: 18px; padding: 0 5px; font-size: 11px; text-align: center } .wb nav small { margin-top: auto; text-align: center; font-size: 11px }
.shown { min-width: 0; min-height: 0; overflow: auto; display: flex; flex-direction: column; background: var(--ground) } .shown > main { flex: 1 }
/* pages */
.page { padding: 16px 28px; max-width: 1200px; width: 100% } .page > header { display: flex; flex-wrap: wrap; gap: 4px 14px; align-items: baseline; margin-bottom: 12px } .page > h3 { margin: 20px 0 6px; font-size: 13px } .page > h2 { margin-bottom: 12px }
label.keys input { margin: 0 6px 0 0; vertical-align: -2px } label.keys { display: block; padding: 8px 28px } .acts { display: flex; flex-wrap: wrap; gap: 6px }
/* a run */
.run { display: grid; grid-template-columns: minmax(0, 1fr); min-height: 0; background: var(--paper) }
.run > .top { display: flex; flex-wrap: wrap; align-items: center; gap: 4px 12px; padding: 8px 12px; border-bottom: 1px solid var(--line); min-height: 47px }
.wb .title { font-size: 16px; font-weight: 600; max-width: 320px; overflow: hidden; text-overflow: ellipsis } .wb select.title { border-color: transparent; padding-left: 0; field-sizing: content } .top .acts { margin-left: auto } .failures h4 { margin-top: 4px } .failures p { margin: 8px 0 }
.picture { background: var(--ground); min-height: 300px; min-width: 0; padding: 6px 12px; display: flex } .graph { width: 100%; min-width: 0 }
aside { display: flex; flex-direction: column; min-height: 0; min-width: 0 } .side { padding: 12px; overflow: auto; flex: 1 }
.pane { border-top: 1px solid var(--line); min-width: 0; display: flex; flex-direction: column; min-height: 0 } .pane > .content { padding: 8px 12px; overflow: auto; flex: 1; min-height: 90px; max-height: 320px }
.single .picture { height: 360px } .single .side { max-height: 520px } .wb.pages.embedded { height: 760px }
@container (min-width: 900px) {
  .run { grid-template-columns: minmax(0, 1fr) 400px; grid-template-rows: auto minmax(260px, 1fr) auto } .run > .top { grid-column: 1 / 3 }
  aside { grid-column: 2; grid-row: 2 / 4; border-left: 1px solid var(--line) } .pane { grid-column: 1; height: 232px }
  .wb.pages .run { height: 100%; overflow: hidden } .single .pane { height: auto }
}
/* cards */
.wb blockquote { margin: 8px 0; padding: 8px 10px; background: var(--soft); border-radius: 6px }
.wb dt { color: var(--dim); float: none; width: auto; font-weight: 400 } .wb dd { margin: 0; float: none; width: auto }
.node footer { position: sticky; bottom: var(--sticky-bottom, 0); background: var(--paper); padding: 8px 0 10px; display: flex; flex-wrap: wrap; gap: 6px; border-top: 1px solid var(--line); margin-top: 8px } .node footer .reason, .node form { flex: 1 1 100% }
.node footer p { flex: 1 1 100%; margin: 0 } .side { --sticky-bottom: -12px }
.wb summary { cursor: pointer; align-content: center } .wb details pre { max-height: 300px; overflow: auto }
/* a node */
.node header { display: flex; flex-wrap: wrap; gap: 4px 8px; align-items: baseline } .node .tabs { padding: 0; margin: 6px 0 } .figure { font-size: 34px; font-weight: 650; line-height: 1.2; margin: 4px 0 8px !important } .figure small { font-size: 13px; font-weight: 400; color: var(--dim) }
.bars { display: flex; gap: 3px; height: 84px; align-items: flex-end; margin: 10px 0 } .wb .bars button { flex: 1; min-width: 0; height: 100%; padding: 0; border: 0; background: none; display: flex; align-items: flex-end } .bars i { display: block; width: 100%; background: color-mix(in srgb, var(--dim) 45%, var(--paper)); border-radius: 2px 2px 0 0 } .bars .on i { background: var(--accent) }
.preview > .value { margin-top: 8px } .page > header select { field-sizing: content } .preview .part { margin: 10px 0 } .preview .part > b { display: block } .preview .part .part { margin-left: 12px }
.preview img { max-width: 100%; background: #fff; border-radius: 4px } .curve { margin: 8px 0 } .curve svg { width: 100%; background: var(--soft); border-radius: 6px } .curve polyline { fill: none; stroke: var(--accent); stroke-width: 2 }
.value, .lines { background: var(--soft); border-radius: 6px; padding: 8px; max-height: 420px; overflow: auto } .lines { max-height: 280px }
.failure { border-left: 3px solid var(--bad); background: color-mix(in srgb, var(--bad) 7%, var(--paper)); padding: 8px 10px; margin: 6px 0 } .failure b { color: var(--bad) } .failure pre { max-height: 240px; overflow: auto; margin-top: 6px; white-space: pre }
.cells { display: flex; flex-wrap: wrap; gap: 3px } .wb .cell { min-height: 24px; padding: 1px 5px; border-radius: 4px; font-size: 12px; white-space: nowrap } .wb .hx-table.grid :is(th, td) { padding: 1px 3px 1px 0; border: 0 } .wb .cell.failed { background: color-mix(in srgb, var(--bad) 20%, var(--paper)); border-color: var(--bad) } .wb .cell.running { border-color: var(--accent) }
.sides { display: grid; grid-template-columns: 1fr 1fr; gap: 4px 16px } .sides h4 { grid-column: 1 / 3 } .events { list-style: none; margin: 0; padding: 0 }
/* time */
.timeline canvas { display: block; width: 100%; cursor: pointer } .moments { flex: 1 1 440px; display: flex; gap: 10px; align-items: center; min-width: 0 } .scale { position: relative; flex: 1; min-width: 90px; height: 34px } .scale input { position: absolute; left: 0; right: 0; top: 10px; width: 100%; margin: 0; padding: 0; border: 0; min-height: 20px; accent-color: var(--accent) }
.wb .version { position: absolute; top: 0; transform: translateX(-50%); border: 0; background: none; padding: 0; min-height: 16px } .version span { display: block; font-size: 11px; padding: 0 5px; line-height: 14px; border: 1px solid var(--line); border-radius: 8px; background: var(--paper); white-space: nowrap }
/* The scale keeps its width when one looks back. Otherwise its marks would move and regroup between two clicks. */
.moments .reserved { visibility: hidden } .period { display: grid; font-variant-numeric: tabular-nums } .period > span { grid-area: 1 / 1 }
/* a phone */
@container (max-width: 899px) { .run > aside { order: 3; border-top: 1px solid var(--line) } .run > aside.first { order: 1 } .run > .picture { order: 2; height: 360px } .run > .pane { order: 4 } .wb.pages .run { display: flex; flex-direction: column; flex: 1 0 auto } .run > * { flex: none } .pages .side { overflow: visible; max-height: none } .side { --sticky-bottom: 0 } .pages .node footer { position: static } }
@media (max-width: 700px) {
  .wb.pages { grid-template-columns: minmax(0, 1fr); grid-template-rows: minmax(0, 1fr) auto } nav { order: 2; flex-direction: row; border: 0; border-top: 1px solid var(--line); padding: 2px; gap: 0; overflow-x: auto } .wb nav button { flex: 1 1 auto; min-width: 44px; white-space: nowrap } nav small { display: none }
  .extra { display: none } .page { padding: 12px } label.keys, p.keys { display: none }
}
@media (pointer: coarse), (max-width: 700px) { .wb button, .wb select, .wb input:not([type=checkbox]):not([type=range]), .wb summary { min-height: 44px } .wb button.link, .wb .version { min-height: 44px; top: -12px } .scale { height: 44px } .scale input { top: 20px } }
@media (hover: none) { .keys { display: none !important } }
`;var STYLES=[workbench_default,pages_default,REVIEW_STYLE,board_default].join(`
`);var t4,r2,u2,i2,o3=0,f2=[],c2=l,e2=c2.__b,a2=c2.__r,v2=c2.diffed,l2=c2.__c,m3=c2.unmount,p2=c2.__;function s2(n3,t5){c2.__h&&c2.__h(r2,n3,o3||t5),o3=0;var u4=r2.__H||(r2.__H={__:[],__h:[]});return n3>=u4.__.length&&u4.__.push({}),u4.__[n3]}function d2(n3){return o3=1,y2(D2,n3)}function y2(n3,u4,i3){var o4=s2(t4++,2);if(o4.t=n3,!o4.__c&&(o4.__=[i3?i3(u4):D2(void 0,u4),function(n4){var t5=o4.__N?o4.__N[0]:o4.__[0],r3=o4.t(t5,n4);t5!==r3&&(o4.__N=[r3,o4.__[1]],o4.__c.setState({}))}],o4.__c=r2,!r2.__f)){var f4=function(n4,t5,r3){if(!o4.__c.__H)return!0;var u5=!1,i4=o4.__c.props!==n4;if(o4.__c.__H.__.some(function(n5){if(n5.__N){u5=!0;var t6=n5.__[0];n5.__=n5.__N,n5.__N=void 0,t6!==n5.__[0]&&(i4=!0)}}),c3){var f5=c3.call(this,n4,t5,r3);return u5?f5||i4:f5}return!u5||i4};r2.__f=!0;var c3=r2.shouldComponentUpdate,e3=r2.componentWillUpdate;r2.componentWillUpdate=function(n4,t5,r3){if(this.__e){var u5=c3;c3=void 0,f4(n4,t5,r3),c3=u5}e3&&e3.call(this,n4,t5,r3)},r2.shouldComponentUpdate=f4}return o4.__N||o4.__}function h2(n3,u4){var i3=s2(t4++,3);!c2.__s&&C2(i3.__H,u4)&&(i3.__=n3,i3.u=u4,r2.__H.__h.push(i3))}function _2(n3,u4){var i3=s2(t4++,4);!c2.__s&&C2(i3.__H,u4)&&(i3.__=n3,i3.u=u4,r2.__h.push(i3))}function A2(n3){return o3=5,T2(function(){return{current:n3}},[])}function T2(n3,r3){var u4=s2(t4++,7);return C2(u4.__H,r3)&&(u4.__=n3(),u4.__H=r3,u4.__h=n3),u4.__}function j2(){for(var n3;n3=f2.shift();){var t5=n3.__H;if(n3.__P&&t5)try{t5.__h.some(z2),t5.__h.some(B2),t5.__h=[]}catch(r3){t5.__h=[],c2.__e(r3,n3.__v)}}}c2.__b=function(n3){r2=null,e2&&e2(n3)},c2.__=function(n3,t5){n3&&t5.__k&&t5.__k.__m&&(n3.__m=t5.__k.__m),p2&&p2(n3,t5)},c2.__r=function(n3){a2&&a2(n3),t4=0;var i3=(r2=n3.__c).__H;i3&&(u2===r2?(i3.__h=[],r2.__h=[],i3.__.some(function(n4){n4.__N&&(n4.__=n4.__N),n4.u=n4.__N=void 0})):(i3.__h.some(z2),i3.__h.some(B2),i3.__h=[],t4=0)),u2=r2},c2.diffed=function(n3){v2&&v2(n3);var t5=n3.__c;t5&&t5.__H&&(t5.__H.__h.length&&(f2.push(t5)!==1&&i2===c2.requestAnimationFrame||((i2=c2.requestAnimationFrame)||w2)(j2)),t5.__H.__.some(function(n4){n4.u&&(n4.__H=n4.u,n4.u=void 0)})),u2=r2=null},c2.__c=function(n3,t5){t5.some(function(n4){try{n4.__h.some(z2),n4.__h=n4.__h.filter(function(n5){return!n5.__||B2(n5)})}catch(r3){t5.some(function(n5){n5.__h&&(n5.__h=[])}),t5=[],c2.__e(r3,n4.__v)}}),l2&&l2(n3,t5)},c2.unmount=function(n3){m3&&m3(n3);var t5,r3=n3.__c;r3&&r3.__H&&(r3.__H.__.some(function(n4){try{z2(n4)}catch(n5){t5=n5}}),r3.__H=void 0,t5&&c2.__e(t5,r3.__v))};var k2=typeof requestAnimationFrame=="function";function w2(n3){var t5,r3=function(){clearTimeout(u4),k2&&cancelAnimationFrame(t5),setTimeout(n3)},u4=setTimeout(r3,35);k2&&(t5=requestAnimationFrame(r3))}function z2(n3){var t5=r2,u4=n3.__c;typeof u4=="function"&&(n3.__c=void 0,u4()),r2=t5}function B2(n3){var t5=r2;n3.__c=n3.__(),r2=t5}function C2(n3,t5){return!n3||n3.length!==t5.length||t5.some(function(t6,r3){return t6!==n3[r3]})}function D2(n3,t5){return typeof t5=="function"?t5(n3):t5}var Chip=({tone="",text,title,onClick})=>onClick?m2`<button type="button" class=${`chip ${tone}`} title=${title} onClick=${onClick}>${text}</button>`:m2`<span class=${`chip ${tone}`} title=${title}>${text}</span>`;var counted=(count,noun)=>`${count.toLocaleString("en")} ${noun}${count===1?"":"s"}`;var f3=0;function u3(e3,t5,n3,o4,i3,u4){t5||(t5={});var a3,c3,p3=t5;if("ref"in p3)for(c3 in p3={},t5)c3=="ref"?a3=t5[c3]:p3[c3]=t5[c3];var l3={type:e3,props:p3,key:n3,ref:a3,__k:null,__:null,__b:0,__e:null,__c:null,constructor:void 0,__v:--f3,__i:-1,__u:0,__source:i3,__self:u4};if(typeof e3=="function"&&(a3=e3.defaultProps))for(c3 in a3)p3[c3]===void 0&&(p3[c3]=a3[c3]);return l.vnode&&l.vnode(l3),l3}function Choice({label,options,value,pick}){return u3("div",{class:"choice",role:"group","aria-label":label,children:options.map(([option,text])=>u3("button",{type:"button","aria-pressed":option===value,onClick:()=>pick(option),children:text},option))})}function useSize(ref){let[size,setSize]=d2();return _2(()=>{let element=ref.current;if(!element)return;let measure=()=>{let{clientWidth:width,clientHeight:height}=element;setSize(old=>old?.width===width&&old.height===height?old:{width,height})},observer=new ResizeObserver(measure);return observer.observe(element),measure(),()=>observer.disconnect()},[]),size}function useSeen(ref,from=!1){let[seen,setSeen]=d2(from);return h2(()=>{if(seen||!ref.current)return;let observer=new IntersectionObserver(entries=>entries.some(one=>one.isIntersecting)&&setSeen(!0));return observer.observe(ref.current),()=>observer.disconnect()},[seen]),seen}var enqueueTaskCalls=0,lastSetTimeoutTime=0;function enqueueTask(callback){if(++enqueueTaskCalls%10==0&&Date.now()-lastSetTimeoutTime>=50){lastSetTimeoutTime=Date.now(),setTimeout(callback,0);return}let{port1,port2}=new MessageChannel;port1.onmessage=()=>{port1.close(),callback()},port2.postMessage(void 0)}var Diff=class _Diff{diff(oldStr,newStr,options={}){let callback;typeof options=="function"?(callback=options,options={}):"callback"in options&&(callback=options.callback);let oldString=this.castInput(oldStr,options),newString=this.castInput(newStr,options),oldTokens=this.removeEmpty(this.tokenize(oldString,options)),newTokens=this.removeEmpty(this.tokenize(newString,options));return this.diffWithOptionsObj(oldTokens,newTokens,options,callback)}diffWithOptionsObj(oldTokens,newTokens,options,callback){var _a;let done=lastComponent=>{let components=[];for(let component=lastComponent;component;){let previous=component.previousComponent;delete component.previousComponent,components.push(component),component=previous}components.reverse(),plan&&(components=this.expandDiscarded(components,plan,options));let value=this.buildValues(components,newTokens,oldTokens);if(value=this.postProcess(value,options),callback){enqueueTask(function(){callback(value)});return}else return value},editLength=1,maxEditLength=oldTokens.length+newTokens.length;options.maxEditLength!=null&&(maxEditLength=Math.min(maxEditLength,options.maxEditLength));let maxExecutionTime=(_a=options.timeout)!==null&&_a!==void 0?_a:1/0,abortAfterTimestamp=Date.now()+maxExecutionTime,oldNormalizedAll=oldTokens.map(token=>this.normalizeToken(token,options)),newNormalizedAll=newTokens.map(token=>this.normalizeToken(token,options)),plan=this.buildDiscardPlan(oldTokens,newTokens,oldNormalizedAll,newNormalizedAll,options),oldNormalized=plan?plan.discard.oldSkNorm:oldNormalizedAll,newNormalized=plan?plan.discard.newSkNorm:newNormalizedAll,newLen=newNormalized.length,oldLen=oldNormalized.length;if(plan&&(maxEditLength-=plan.discard.discardedOld+plan.discard.discardedNew),maxEditLength<0){callback&&enqueueTask(function(){callback(void 0)});return}let initialPath={oldPos:-1,lastComponent:void 0},newPos=this.extractCommon(initialPath,newNormalized,oldNormalized,0,options);if(initialPath.oldPos+1>=oldLen&&newPos+1>=newLen)return done(initialPath.lastComponent);let offset=newLen+1,bestPath=new Array(oldLen+newLen+3);bestPath[offset]=initialPath;let minDiagonalToConsider=-1/0,maxDiagonalToConsider=1/0;initialPath.oldPos+1>=oldLen&&(maxDiagonalToConsider=-1),newPos+1>=newLen&&(minDiagonalToConsider=1);let execEditLength=()=>{for(let k3=Math.max(minDiagonalToConsider,-editLength);k3<=Math.min(maxDiagonalToConsider,editLength);k3+=2){let basePath,removePath=bestPath[offset+k3-1],addPath=bestPath[offset+k3+1];removePath&&(bestPath[offset+k3-1]=void 0);let canAdd=addPath&&addPath.oldPos-k3<newLen,canRemove=removePath&&removePath.oldPos+1<oldLen;if(!canAdd&&!canRemove){bestPath[offset+k3]=void 0;continue}if(!canRemove||canAdd&&removePath.oldPos<addPath.oldPos?basePath=this.addToPath(addPath,!0,!1,0,options):basePath=this.addToPath(removePath,!1,!0,1,options),newPos=this.extractCommon(basePath,newNormalized,oldNormalized,k3,options),basePath.oldPos+1>=oldLen&&newPos+1>=newLen)return done(basePath.lastComponent)||!0;bestPath[offset+k3]=basePath,basePath.oldPos+1>=oldLen&&(maxDiagonalToConsider=Math.min(maxDiagonalToConsider,k3-1)),newPos+1>=newLen&&(minDiagonalToConsider=Math.max(minDiagonalToConsider,k3+1))}editLength++};if(callback)(function exec(){enqueueTask(function(){if(editLength>maxEditLength||Date.now()>abortAfterTimestamp)return callback(void 0);execEditLength()||exec()})})();else for(;editLength<=maxEditLength&&Date.now()<=abortAfterTimestamp;){let ret=execEditLength();if(ret)return ret}}addToPath(path,added,removed,oldPosInc,options){let last=path.lastComponent;return last&&!options.oneChangePerToken&&last.added===added&&last.removed===removed?{oldPos:path.oldPos+oldPosInc,lastComponent:{count:last.count+1,added,removed,previousComponent:last.previousComponent}}:{oldPos:path.oldPos+oldPosInc,lastComponent:{count:1,added,removed,previousComponent:last}}}extractCommon(basePath,newTokens,oldTokens,k3,options){let newLen=newTokens.length,oldLen=oldTokens.length,oldPos=basePath.oldPos,newPos=oldPos-k3,commonCount=0;for(;newPos+1<newLen&&oldPos+1<oldLen&&this.equals(oldTokens[oldPos+1],newTokens[newPos+1],options);)newPos++,oldPos++,commonCount++,options.oneChangePerToken&&(basePath.lastComponent={count:1,previousComponent:basePath.lastComponent,added:!1,removed:!1});return commonCount&&!options.oneChangePerToken&&(basePath.lastComponent={count:commonCount,previousComponent:basePath.lastComponent,added:!1,removed:!1}),basePath.oldPos=oldPos,newPos}equals(left,right,options){return options.comparator?options.comparator(left,right):left===right}normalizeToken(token,options){return options.ignoreCase&&typeof token=="string"?token.toLowerCase():token}buildDiscardPlan(oldTokens,newTokens,oldNormalized,newNormalized,options){if(options.comparator||this.equals!==_Diff.prototype.equals)return;let minLen=Math.min(oldNormalized.length,newNormalized.length),prefixLen=0;for(;prefixLen<minLen&&oldNormalized[prefixLen]===newNormalized[prefixLen];)prefixLen++;let oldValues=new Set;for(let i3=prefixLen;i3<oldNormalized.length;i3++)oldValues.add(oldNormalized[i3]);let newValues=new Set;for(let i3=prefixLen;i3<newNormalized.length;i3++)newValues.add(newNormalized[i3]);function buildSkeleton(norm,otherValues){let skNorm=[],skToOrig=[];for(let i3=prefixLen;i3<norm.length;i3++)!Number.isNaN(norm[i3])&&otherValues.has(norm[i3])&&(skNorm.push(norm[i3]),skToOrig.push(i3));return{skNorm,skToOrig}}let oldS=buildSkeleton(oldNormalized,newValues),newS=buildSkeleton(newNormalized,oldValues);return{prefixLen,discard:{oldSkNorm:oldS.skNorm,newSkNorm:newS.skNorm,oldSkToOrig:oldS.skToOrig,newSkToOrig:newS.skToOrig,discardedOld:oldNormalized.length-prefixLen-oldS.skNorm.length,discardedNew:newNormalized.length-prefixLen-newS.skNorm.length}}}expandDiscarded(components,plan,options){let{prefixLen,discard}=plan,endOld=prefixLen+discard.discardedOld+discard.oldSkNorm.length,endNew=prefixLen+discard.discardedNew+discard.newSkNorm.length,out=[];function emit(count,added,removed){if(options.oneChangePerToken)for(let i3=0;i3<count;i3++)out.push({added,removed,count:1});else count&&out.push({added,removed,count})}emit(prefixLen,!1,!1);let skOld=0,skNew=0,oldGapStart=prefixLen,newGapStart=prefixLen;for(let component of components)if(component.added)skNew+=component.count;else if(component.removed)skOld+=component.count;else{let equalCount=0;for(let i3=0;i3<component.count;i3++){let oldGapEnd=discard.oldSkToOrig[skOld++],newGapEnd=discard.newSkToOrig[skNew++];(oldGapEnd!==oldGapStart||newGapEnd!==newGapStart)&&(emit(equalCount,!1,!1),equalCount=0,emit(oldGapEnd-oldGapStart,!1,!0),emit(newGapEnd-newGapStart,!0,!1)),equalCount++,oldGapStart=oldGapEnd+1,newGapStart=newGapEnd+1}emit(equalCount,!1,!1)}return emit(endOld-oldGapStart,!1,!0),emit(endNew-newGapStart,!0,!1),out}removeEmpty(array){let ret=[];for(let i3=0;i3<array.length;i3++)array[i3]&&ret.push(array[i3]);return ret}castInput(value,options){return value}tokenize(value,options){return Array.from(value)}join(chars){return chars.join("")}postProcess(changeObjects,options){return changeObjects}get useLongestToken(){return!1}buildValues(components,newTokens,oldTokens){let componentLen=components.length,componentPos=0,newPos=0,oldPos=0;for(;componentPos<componentLen;componentPos++){let component=components[componentPos];if(component.removed)component.value=this.join(oldTokens.slice(oldPos,oldPos+component.count)),oldPos+=component.count;else{if(!component.added&&this.useLongestToken){let value=newTokens.slice(newPos,newPos+component.count);value=value.map(function(value2,i3){let oldValue=oldTokens[oldPos+i3];return oldValue.length>value2.length?oldValue:value2}),component.value=this.join(value)}else component.value=this.join(newTokens.slice(newPos,newPos+component.count));newPos+=component.count,component.added||(oldPos+=component.count)}}return components}};var ArrayDiff=class extends Diff{tokenize(value){return value.slice()}join(value){return value}removeEmpty(value){return value}},arrayDiff=new ArrayDiff;function diffArrays(oldArr,newArr,options){return arrayDiff.diff(oldArr,newArr,options)}var HUNK=/^@@ -(\d+)(?:,(\d+))? \+(\d+)(?:,(\d+))? @@/,WORD=/\d+\.\d+|[\p{L}\p{N}_]+|\s+|./gsu,MOST_COMPARED=1e4,LONGEST_MARKED=1e3;function sectionsOf(source){let sections=[],open=(name,sides)=>{let section={name,sides,hunks:[],added:0,removed:0};return sections.push(section),section},at={before:1,after:1,beforeEnd:0,afterEnd:0};for(let k3=0;k3<source.length;k3++){let text=source[k3]??"",inHunk=at.before<at.beforeEnd||at.after<at.afterEnd;if(!inHunk&&text.startsWith("--- ")&&source[k3+1]?.startsWith("+++ ")){let[one,two]=[pathOf(text),pathOf(source[++k3]??"")];open(two.name||one.name,[one.side,two.side]),Object.assign(at,{before:1,after:1,beforeEnd:0,afterEnd:0});continue}let section=sections.at(-1)??open("",["",""]),header=inHunk?null:HUNK.exec(text);if(header){let[before,after]=[Number(header[1]),Number(header[3])];section.hunks.push({lines:[],skipped:Math.max(0,before-at.before)});let ends={beforeEnd:before+Number(header[2]??1),afterEnd:after+Number(header[4]??1)};Object.assign(at,{before,after,...ends});continue}let sign=text[0]==="+"||text[0]==="-"?text[0]:" ",line={sign,text:text[0]===sign?text.slice(1):text};sign!=="+"&&(line.before=at.before++),sign!=="-"&&(line.after=at.after++),sign==="+"&&section.added++,sign==="-"&&section.removed++,section.hunks.length||section.hunks.push({lines:[],skipped:0}),section.hunks.at(-1)?.lines.push(line)}return sections}function pathOf(header){let[side="",...name]=header.slice(4).split("/");return header.slice(4)==="/dev/null"?{side:"",name:""}:{side,name:name.join("/")}}function rowsOf(lines){let rows=[],beside=(left,right)=>{for(let k3=0;k3<Math.max(left.length,right.length);k3++)rows.push([left[k3],right[k3]])},removed=[],added=[],endBlock=()=>{let[i3,j3]=[0,0];for(let[one,two]of partners(removed,added)){beside(removed.slice(i3,one),added.slice(j3,two));let[left,right]=[removed[one],added[two]];left&&right&&([left.partner,right.partner]=[right,left]),rows.push([left,right]),[i3,j3]=[one+1,two+1]}beside(removed.slice(i3),added.slice(j3)),[removed,added]=[[],[]]};for(let line of lines)line.sign===" "?(endBlock(),rows.push([line,line])):(line.sign==="-"?removed:added).push(line);return endBlock(),rows}function partners(removed,added){if(!removed.length||!added.length)return[];let[left=[],right=[]]=[removed,added].map(side=>side.map(line=>wordsOf(line.text)));if(left.length*right.length>MOST_COMPARED)return left.flatMap((words,k3)=>areAlike(words,right[k3]??new Set)?[[k3,k3]]:[]);let found=[],[i3,j3]=[0,0];for(let change of diffArrays(left,right,{comparator:areAlike}))if(change.removed)i3+=change.count;else if(change.added)j3+=change.count;else for(let n3=0;n3<change.count;n3++)found.push([i3++,j3++]);return found}var wordsOf=text=>new Set(text.match(/[\p{L}\p{N}_]+/gu));function areAlike(one,two){let shared=[...one].filter(word=>two.has(word)).length;return shared>0&&2*shared>=Math.min(one.size,two.size)&&5*shared>=Math.max(one.size,two.size)}function changedWords({sign,text,partner}){if(!partner||Math.max(text.length,partner.text.length)>LONGEST_MARKED)return[];let[own=[],other=[]]=[text,partner.text].map(each=>[...each.match(WORD)??[]]),changes=sign==="-"?diffArrays(own,other):diffArrays(other,own),spans=[],at=0;for(let{value:words,added,removed}of changes){let value=words.join("");if(sign==="-"?added:removed)continue;let last=spans.at(-1);(added||removed)&&last&&/^\W{0,2}$/.test(text.slice(last[1],at))?last[1]=at+value.length:(added||removed)&&spans.push([at,at+value.length]),at+=value.length}return spans}var import_core=__toESM(require_core(),1);var core_default=import_core.default;function python(hljs){let regex=hljs.regex,IDENT_RE=/[\p{XID_Start}_]\p{XID_Continue}*/u,RESERVED_WORDS=["and","as","assert","async","await","break","case","class","continue","def","del","elif","else","except","finally","for","from","global","if","import","in","is","lambda","lazy","match","nonlocal|10","not","or","pass","raise","return","try","while","with","yield"],KEYWORDS={$pattern:/[A-Za-z]\w+|__\w+__/,keyword:RESERVED_WORDS,built_in:["__import__","abs","aiter","all","anext","any","ascii","bin","bool","breakpoint","bytearray","bytes","callable","chr","classmethod","compile","complex","delattr","dict","dir","divmod","enumerate","eval","exec","filter","float","format","frozendict","frozenset","getattr","globals","hasattr","hash","help","hex","id","input","int","isinstance","issubclass","iter","len","list","locals","map","max","memoryview","min","next","object","oct","open","ord","pow","print","property","range","repr","reversed","round","sentinel","set","setattr","slice","sorted","staticmethod","str","sum","super","tuple","type","vars","zip"],literal:["__debug__","Ellipsis","False","None","NotImplemented","True"],type:["Any","Callable","Coroutine","Dict","List","Literal","Generic","Optional","Sequence","Set","Tuple","Type","Union"]},PROMPT={className:"meta",begin:/^(>>>|\.\.\.) /},SUBST={className:"subst",begin:/\{/,end:/\}/,keywords:KEYWORDS,illegal:/#/},LITERAL_BRACKET={begin:/\{\{/,relevance:0},STRING={className:"string",contains:[hljs.BACKSLASH_ESCAPE],variants:[{begin:/([uU]|[bB]|[rR]|[bB][rR]|[rR][bB])?'''/,end:/'''/,contains:[hljs.BACKSLASH_ESCAPE,PROMPT],relevance:10},{begin:/([uU]|[bB]|[rR]|[bB][rR]|[rR][bB])?"""/,end:/"""/,contains:[hljs.BACKSLASH_ESCAPE,PROMPT],relevance:10},{begin:/([fFtT][rR]|[rR][fFtT]|[fFtT])'''/,end:/'''/,contains:[hljs.BACKSLASH_ESCAPE,PROMPT,LITERAL_BRACKET,SUBST]},{begin:/([fFtT][rR]|[rR][fFtT]|[fFtT])"""/,end:/"""/,contains:[hljs.BACKSLASH_ESCAPE,PROMPT,LITERAL_BRACKET,SUBST]},{begin:/([uU]|[rR])'/,end:/'/,relevance:10},{begin:/([uU]|[rR])"/,end:/"/,relevance:10},{begin:/([bB]|[bB][rR]|[rR][bB])'/,end:/'/},{begin:/([bB]|[bB][rR]|[rR][bB])"/,end:/"/},{begin:/([fFtT][rR]|[rR][fFtT]|[fFtT])'/,end:/'/,contains:[hljs.BACKSLASH_ESCAPE,LITERAL_BRACKET,SUBST]},{begin:/([fFtT][rR]|[rR][fFtT]|[fFtT])"/,end:/"/,contains:[hljs.BACKSLASH_ESCAPE,LITERAL_BRACKET,SUBST]},hljs.APOS_STRING_MODE,hljs.QUOTE_STRING_MODE]},digitpart="[0-9](_?[0-9])*",pointfloat=`(\\b(${digitpart}))?\\.(${digitpart})|\\b(${digitpart})\\.`,lookahead=`\\b|${RESERVED_WORDS.join("|")}`,NUMBER={className:"number",relevance:0,variants:[{begin:`(\\b(${digitpart})|(${pointfloat}))[eE][+-]?(${digitpart})[jJ]?(?=${lookahead})`},{begin:`(${pointfloat})[jJ]?`},{begin:`\\b([1-9](_?[0-9])*|0+(_?0)*)[lLjJ]?(?=${lookahead})`},{begin:`\\b0[bB](_?[01])+[lL]?(?=${lookahead})`},{begin:`\\b0[oO](_?[0-7])+[lL]?(?=${lookahead})`},{begin:`\\b0[xX](_?[0-9a-fA-F])+[lL]?(?=${lookahead})`},{begin:`\\b(${digitpart})[jJ](?=${lookahead})`}]},COMMENT_TYPE={className:"comment",begin:regex.lookahead(/# type:/),end:/$/,keywords:KEYWORDS,contains:[{begin:/# type:/},{begin:/#/,end:/\b\B/,endsWithParent:!0}]},PARAMS={className:"params",variants:[{className:"",begin:/\(\s*\)/,skip:!0},{begin:/\(/,end:/\)/,excludeBegin:!0,excludeEnd:!0,keywords:KEYWORDS,contains:["self",PROMPT,NUMBER,STRING,hljs.HASH_COMMENT_MODE]}]};return SUBST.contains=[STRING,NUMBER,PROMPT],{name:"Python",aliases:["py","gyp","ipython"],unicodeRegex:!0,keywords:KEYWORDS,illegal:/(<\/|\?)|=>/,contains:[PROMPT,NUMBER,{scope:"variable.language",match:/\bself\b/},{beginKeywords:"if",relevance:0},{match:/\bor\b/,scope:"keyword"},STRING,COMMENT_TYPE,hljs.HASH_COMMENT_MODE,{match:[/\bdef/,/\s+/,IDENT_RE],scope:{1:"keyword",3:"title.function"},contains:[PARAMS]},{variants:[{match:[/\bclass/,/\s+/,IDENT_RE,/\s*/,/\(\s*/,IDENT_RE,/\s*\)/]},{match:[/\bclass/,/\s+/,IDENT_RE]}],scope:{1:"keyword",3:"title.class",6:"title.class.inherited"}},{className:"meta",begin:/^[\t ]*@/,end:/(?=#)|$/,contains:[NUMBER,PARAMS,STRING]}]}}var LONGEST_LINE=2e3,MARKUP=/<span class="hljs-(\w+)[^"]*">|<span[^>]*>|<\/span>|\n|&#?\w+;|[^<&\n]+/g;core_default.registerLanguage("python",python);var known=new WeakMap;function tokensOf(line,hunk){if(!known.has(line)){let side=hunk.lines.filter(({sign})=>sign!==(line.sign==="-"?"+":"-")),found=highlighted(side.map(({text})=>text.length>LONGEST_LINE?"":text).join(`
`));side.forEach((each,k3)=>known.set(each,found[k3]??[]))}return known.get(line)??[]}function highlighted(code){let lines=[[]],open=[],at=0;for(let[part,kind=""]of core_default.highlight(code,{language:"python"}).value.matchAll(MARKUP))if(part==="</span>")open.pop();else if(part[0]==="<")open.push(kind);else if(part===`
`)lines.push([]),at=0;else{let start=at;at+=part[0]==="&"?1:part.length;let inner=open.at(-1);inner&&lines.at(-1)?.push({span:[start,at],kind:inner})}return lines}var LONG=60,CHUNK=40,SPLIT_POSSIBLE=640,SPLIT_BY_DEFAULT=900,KINDS={"+":"added","-":"removed"," ":"same"};function Diff2({of:{source,unseen}}){let box=A2(null),width=useSize(box)?.width,[chosen,choose]=d2(),text=T2(()=>source?.join(`
`),[source]),sections=T2(()=>sectionsOf(source??[]),[text]),maySplit=(width??0)>=SPLIT_POSSIBLE&&sections.some(hasTwoSides),layout=maySplit?chosen??((width??0)>=SPLIT_BY_DEFAULT?"split":"unified"):"unified",drawn=T2(()=>width!==void 0&&sections.map((section,k3)=>u3(File,{section,layout,isFirst:k3===0},k3)),[sections,layout,width===void 0]),isLong=source!==null&&source.length>LONG,skip=()=>[...box.current?.querySelectorAll(".diff-row")??[]].at(-1)?.scrollIntoView({block:"center"});return u3("div",{class:"hx-part diff",ref:box,role:"group","aria-label":"Diff",children:[source===null&&u3("p",{class:"bad",role:"alert",children:"The diff has not arrived. Reload the page."}),(maySplit||isLong)&&u3("div",{class:"diff-bar",children:[u3("span",{class:"dim",children:[sections.slice(0,5).map(({name})=>name).join(", "),sections.length>5&&` and ${sections.length-5} more`]}),isLong&&u3("button",{type:"button",class:"link",onClick:skip,children:[counted(source.length,"line"),": go to the end"]}),maySplit&&u3(Choice,{label:"Layout of the diff",options:LAYOUTS,value:layout,pick:choose})]}),drawn,unseen.map(sentence=>u3("p",{class:"bad unseen",children:sentence},sentence))]})}var LAYOUTS=[["split","Split"],["unified","Unified"]],hasTwoSides=({sides})=>sides.every(Boolean);function File({section,layout,isFirst}){let{name,sides,hunks,added,removed}=section,split=layout==="split"&&hasTwoSides(section);return u3("div",{class:`diff-file ${split?"split":"unified"}`,children:[u3("div",{class:"diff-head",children:[u3("b",{children:name}),added>0&&u3("span",{class:"ok",children:["+",added]}),removed>0&&u3("span",{class:"bad",children:["\u2212",removed]}),u3("span",{class:"dim",children:hasTwoSides(section)?sides.join(" \u2192 "):sides[0]?"removed":sides[1]&&"new"})]}),hunks.map((hunk,k3)=>{let paired=rowsOf(hunk.lines),rows=split?paired:hunk.lines.map(line=>[line]),chunks=Array.from({length:Math.ceil(rows.length/CHUNK)},(_3,n3)=>n3*CHUNK);return[hunk.skipped>0&&u3("div",{class:"diff-gap",children:counted(hunk.skipped,"unchanged line")}),chunks.map(start=>u3(Chunk,{rows:rows.slice(start,start+CHUNK),hunk,isFirst:isFirst&&k3+start===0},`${k3} ${start}`))]})]})}function Chunk({rows,hunk,isFirst}){let box=A2(null),seen=useSeen(box,isFirst);return u3("div",{class:"diff-chunk",ref:box,children:rows.map(row=>u3("div",{class:"diff-row",children:row.map((line,side)=>line?u3("div",{class:`diff-line ${KINDS[line.sign]}`,"data-number":row.length===2&&side===0?line.before:line.after??line.before,children:[u3("i",{children:line.sign}),u3("code",{style:{"--indent":indentOf(line)},children:seen?coloured(line,hunk):line.text})]}):u3("div",{class:"diff-line none"}))}))})}var indentOf=({text})=>`${Math.min(12,Math.max(0,text.search(/\S/)))+2}ch`;function coloured(line,hunk){let tokens=tokensOf(line,hunk),marks=changedWords(line),cuts=[...new Set([0,line.text.length,...marks.flat(),...tokens.flatMap(({span})=>span)])].sort((a3,b2)=>a3-b2);return cuts.slice(0,-1).map((start,k3)=>{let text=line.text.slice(start,cuts[k3+1]),kind=tokens.find(({span})=>span[0]<=start&&start<span[1])?.kind;return marks.some(([from,to])=>from<=start&&start<to)?u3("mark",{children:text}):kind?u3("span",{class:`py-${kind}`,children:text}):text})}function sorted(rows,valueOf,descending){let{compare}=new Intl.Collator("en",{numeric:!0});return rows.toSorted((one,two)=>{let[a3,b2]=[valueOf(one),valueOf(two)];if(a3===null||b2===null)return+(a3===null)-+(b2===null);let order=typeof a3=="number"&&typeof b2=="number"?a3-b2:compare(String(a3),String(b2));return descending?-order:order})}var SPARE=8;function Table(props){let{label,columns,caption,look="",names=1,idOf,selected,select,rowHeight}=props,box=A2(null),height=useSize(box)?.height??0,[top,setTop]=d2(0),[order,setOrder]=d2(props.order),rows=T2(()=>{let value=order&&columns[order.column]?.value;return value?sorted(props.rows,value,order.descending):props.rows},[props.rows,order]),first=rowHeight?Math.max(0,Math.min(Math.floor(top/rowHeight),rows.length-1)-SPARE):0,shown=rowHeight?rows.slice(first,first+Math.ceil(height/rowHeight)+2*SPARE):rows,at=idOf?rows.findIndex(row=>idOf(row)===selected):-1;h2(()=>{let element=box.current;if(!element||!rowHeight||at<0)return;let lowest=(at+2)*rowHeight-element.clientHeight;element.scrollTop=Math.min(at*rowHeight,Math.max(element.scrollTop,lowest))},[selected]);let sort=column=>{let descending=order?.column===column?!order.descending:!!columns[column]?.descending;setOrder({column,descending}),box.current?.scrollTo({top:0})},move=event=>{let step={ArrowDown:1,ArrowUp:-1}[event.key];if(!step||!select||!idOf)return;event.preventDefault(),box.current?.focus();let next=rows[at+step];next&&select(idOf(next))},gap=count=>rowHeight&&u3("tr",{"aria-hidden":"true",style:{height:count*rowHeight}});return u3("div",{class:`hx-table ${look}${rowHeight?" even":""}${select?" selects":""}`,ref:box,tabIndex:0,role:"group","aria-label":select?`${label}; the arrow keys select one`:void 0,style:rowHeight?{"--row":`${rowHeight}px`}:void 0,onScroll:rowHeight?event=>setTop(event.currentTarget.scrollTop):void 0,onKeyDown:move,children:u3("table",{role:"table","aria-label":label,"aria-rowcount":rows.length+1,children:[caption&&u3("caption",{children:caption}),u3("thead",{role:"rowgroup",children:u3("tr",{role:"row","aria-rowindex":1,children:columns.map((column,k3)=>u3(Head,{of:column,order:order?.column===k3?order:void 0,sort:()=>sort(k3)}))})}),u3("tbody",{role:"rowgroup",children:[gap(first),shown.map((row,k3)=>u3("tr",{role:"row","aria-rowindex":first+k3+2,"aria-current":first+k3===at||void 0,onClick:select&&idOf&&(()=>select(idOf(row))),children:columns.map((column,place)=>u3(Cell,{of:column,row,isName:place<names}))},idOf?.(row))),gap(rows.length-first-shown.length)]})]})})}function Head({of,order,sort}){if(!of.head&&!of.note)return u3("td",{role:"cell"});let way=order?order.descending?"descending":"ascending":"none";return u3("th",{role:"columnheader",scope:"col",class:of.kind,"aria-sort":of.value&&way,children:[of.value?u3("button",{type:"button",onClick:sort,children:of.head}):of.head,of.note&&u3("small",{children:of.note})]})}function Cell({of:{head,kind,cell},row,isName}){let content2=cell(row);return isName?u3("th",{role:"rowheader",scope:"row",class:kind,children:content2}):u3("td",{role:"cell",class:kind,"data-head":head,children:content2===""?null:content2})}var FEW_COLUMNS=5;function content(cell=""){if(typeof cell=="string"||!("text"in cell))return cell;let{text,tone,note,details}=cell;return[details?u3("details",{children:[u3("summary",{class:tone,children:text}),details.map(line=>u3("div",{class:line.tone,children:line.text}))]}):u3("span",{class:tone,children:text}),note&&u3("div",{class:`note ${note.tone}`,children:note.text})]}function Sheet({label,heads,rows,numbers=[]}){let columns=heads.map((head,k3)=>({head,kind:numbers.includes(head)?"number":void 0,cell:row=>content(row[k3])}));return rows.length?u3(Table,{label,columns,rows,look:heads.length>FEW_COLUMNS?"sheet stacks":"sheet"}):null}function GraphPicture({svg,label}){return svg?m2`<div
    class="pic"
    tabindex="0"
    role="img"
    aria-label=${label}
    dangerouslySetInnerHTML=${{__html:svg}}
  />`:m2`<p class="dim">Too large to draw.</p>`}function wish({by,text,shown,ago}){return m2`<p><b>${by}</b> ${text} ${shown&&m2`<${Chip} text="shown" />`} <span class="dim">${ago}</span></p>`}function Conflict({conflict:{title,kind,text,sides,choices},choose}){return m2`<article class="conflict" aria-label=${`Conflict: ${title}`}>
    <h4>${title} <${Chip} tone="needs" text=${kind} /></h4>
    <p class="dim">${text}</p>
    ${sides.map(wish)}
    ${choices.map(({label,diff})=>diff&&m2`<h4>${label}</h4>
          <${Diff2} of=${diff} />`)}
    <p class="acts">
      ${choose?choices.map(({label},k3)=>m2`<button type="button" onClick=${()=>choose(k3)}>${label}</button>`):m2`<span class="dim">Sign in as a member to settle it.</span>`}
    </p>
  </article>`}function Draft({draft,choose}){if("error"in draft)return m2`<section class="draft">
      <h3>${draft.name}</h3>
      <p class="bad">${draft.error}</p>
    </section>`;let conflict=each=>m2`<${Conflict} key=${each.id} conflict=${each} choose=${choose?.bind(null,draft.name,each.id)} />`;return m2`<section class="draft">
    <h3>${draft.name}</h3>
    <p class="dim">${draft.summary}</p>
    ${draft.conflicts.map(conflict)}
    ${draft.svg&&m2`<${GraphPicture} svg=${draft.svg} label="The graph of the draft" />`}
    <${Sheet} label="Copies" ...${draft.copies} />
    <${Sheet} label="Latest changes" ...${draft.changes} />
  </section>`}function render({model,el}){let root=el.shadowRoot??el.attachShadow({mode:"open"}),choose=(draft,conflict,choice)=>model.send({t:"do",n:0,act:"choose",draft,conflict,choice}),draw=()=>{let problem=model.get("problem"),view=m2`<style>
        ${STYLES}
      </style>
      <div class=${isDark(el)?"wb dark":"wb"}>
        <${Draft} draft=${model.get("shown")} choose=${choose} />
        ${problem&&m2`<p role="status" class="bad">${problem}</p>`}
        <button type="button" onClick=${()=>model.send({t:"hello"})}>Refresh</button>
      </div>`;R(view,root)},events=["change:shown","change:problem"];for(let event of events)model.on(event,draw);draw();let attached=requestAnimationFrame(draw);return()=>{cancelAnimationFrame(attached);for(let event of events)model.off(event,draw);R(null,root)}}var draft_widget_default={render};export{draft_widget_default as default};
