/*! Built from widgets/hosts.js by `make bundles`. Contains diff 10.0.1 (BSD-3-Clause), highlight.js 11.12.0 (BSD-3-Clause), htm 3.1.1 (Apache-2.0), lucide-preact 1.74.0 (ISC), preact 10.29.8 (MIT). */
var __create=Object.create;var __defProp=Object.defineProperty;var __getOwnPropDesc=Object.getOwnPropertyDescriptor;var __getOwnPropNames=Object.getOwnPropertyNames;var __getProtoOf=Object.getPrototypeOf,__hasOwnProp=Object.prototype.hasOwnProperty;var __commonJS=(cb,mod)=>function(){try{return mod||(0,cb[__getOwnPropNames(cb)[0]])((mod={exports:{}}).exports,mod),mod.exports}catch(e3){throw mod=0,e3}};var __copyProps=(to,from,except,desc)=>{if(from&&typeof from=="object"||typeof from=="function")for(let key of __getOwnPropNames(from))!__hasOwnProp.call(to,key)&&key!==except&&__defProp(to,key,{get:()=>from[key],enumerable:!(desc=__getOwnPropDesc(from,key))||desc.enumerable});return to};var __toESM=(mod,isNodeMode,target)=>(target=mod!=null?__create(__getProtoOf(mod)):{},__copyProps(isNodeMode||!mod||!mod.__esModule?__defProp(target,"default",{value:mod,enumerable:!0}):target,mod));var require_core=__commonJS({"extensions/node_modules/highlight.js/lib/core.js"(exports,module){"use strict";function deepFreeze(obj){return obj instanceof Map?obj.clear=obj.delete=obj.set=function(){throw new Error("map is read-only")}:obj instanceof Set&&(obj.add=obj.clear=obj.delete=function(){throw new Error("set is read-only")}),Object.freeze(obj),Object.getOwnPropertyNames(obj).forEach(name=>{let prop=obj[name],type=typeof prop;(type==="object"||type==="function")&&!Object.isFrozen(prop)&&deepFreeze(prop)}),obj}var Response=class{constructor(mode){mode.data===void 0&&(mode.data={}),this.data=mode.data,this.isMatchIgnored=!1}ignoreMatch(){this.isMatchIgnored=!0}};function escapeHTML(value){return value.replace(/&/g,"&amp;").replace(/</g,"&lt;").replace(/>/g,"&gt;").replace(/"/g,"&quot;").replace(/'/g,"&#x27;")}function inherit$1(original,...objects){let result=Object.create(null);for(let key in original)result[key]=original[key];return objects.forEach(function(obj){for(let key in obj)result[key]=obj[key]}),result}var SPAN_CLOSE="</span>",emitsWrappingTags=node=>!!node.scope,scopeToCSSClass=(name,{prefix})=>{if(name.startsWith("language:"))return name.replace("language:","language-");if(name.includes(".")){let pieces=name.split(".");return[`${prefix}${pieces.shift()}`,...pieces.map((x3,i3)=>`${x3}${"_".repeat(i3+1)}`)].join(" ")}return`${prefix}${name}`},HTMLRenderer=class{constructor(parseTree,options){this.buffer="",this.classPrefix=options.classPrefix,parseTree.walk(this)}addText(text2){this.buffer+=escapeHTML(text2)}openNode(node){if(!emitsWrappingTags(node))return;let className=scopeToCSSClass(node.scope,{prefix:this.classPrefix});this.span(className)}closeNode(node){emitsWrappingTags(node)&&(this.buffer+=SPAN_CLOSE)}value(){return this.buffer}span(className){this.buffer+=`<span class="${className}">`}},newNode=(opts={})=>{let result={children:[]};return Object.assign(result,opts),result},TokenTree=class _TokenTree{constructor(){this.rootNode=newNode(),this.stack=[this.rootNode]}get top(){return this.stack[this.stack.length-1]}get root(){return this.rootNode}add(node){this.top.children.push(node)}openNode(scope){let node=newNode({scope});this.add(node),this.stack.push(node)}closeNode(){if(this.stack.length>1)return this.stack.pop()}closeAllNodes(){for(;this.closeNode(););}toJSON(){return JSON.stringify(this.rootNode,null,4)}walk(builder){return this.constructor._walk(builder,this.rootNode)}static _walk(builder,node){return typeof node=="string"?builder.addText(node):node.children&&(builder.openNode(node),node.children.forEach(child=>this._walk(builder,child)),builder.closeNode(node)),builder}static _collapse(node){typeof node!="string"&&node.children&&(node.children.every(el=>typeof el=="string")?node.children=[node.children.join("")]:node.children.forEach(child=>{_TokenTree._collapse(child)}))}},TokenTreeEmitter=class extends TokenTree{constructor(options){super(),this.options=options}addText(text2){text2!==""&&this.add(text2)}startScope(scope){this.openNode(scope)}endScope(){this.closeNode()}__addSublanguage(emitter,name){let node=emitter.root;name&&(node.scope=`language:${name}`),this.add(node)}toHTML(){return new HTMLRenderer(this,this.options).value()}finalize(){return this.closeAllNodes(),!0}};function source(re){return re?typeof re=="string"?re:re.source:null}function lookahead(re){return concat("(?=",re,")")}function anyNumberOfTimes(re){return concat("(?:",re,")*")}function optional(re){return concat("(?:",re,")?")}function concat(...args){return args.map(x3=>source(x3)).join("")}function stripOptionsFromArgs(args){let opts=args[args.length-1];return typeof opts=="object"&&opts.constructor===Object?(args.splice(args.length-1,1),opts):{}}function either(...args){return"("+(stripOptionsFromArgs(args).capture?"":"?:")+args.map(x3=>source(x3)).join("|")+")"}function countMatchGroups(re){return new RegExp(re.toString()+"|").exec("").length-1}function startsWith(re,lexeme){let match=re&&re.exec(lexeme);return match&&match.index===0}var BACKREF_RE=new RegExp(either(/\[(?:[^\\\]]|\\.)*\]/,/\(\?<(?![=!])[^>]+>/,/\(\?'[^']+'/,/\(\??/,/\\([1-9][0-9]*)/,/\\./));function _rewriteBackreferences(regexps,{joinWith}){let numCaptures=0;return regexps.map(regex=>{numCaptures+=1;let offset=numCaptures,re=source(regex),out="";for(;re.length>0;){let match=BACKREF_RE.exec(re);if(!match){out+=re;break}out+=re.substring(0,match.index),re=re.substring(match.index+match[0].length),match[0][0]==="\\"&&match[1]?out+="\\"+String(Number(match[1])+offset):(out+=match[0],(match[0]==="("||/^\(\?[<']/.test(match[0]))&&numCaptures++)}return out}).map(re=>`(${re})`).join(joinWith)}var MATCH_NOTHING_RE=/\b\B/,IDENT_RE="[a-zA-Z]\\w*",UNDERSCORE_IDENT_RE="[a-zA-Z_]\\w*",NUMBER_RE="\\b\\d+(\\.\\d+)?",C_NUMBER_RE="(-?)(\\b0[xX][a-fA-F0-9]+|(\\b\\d+(\\.\\d*)?|\\.\\d+)([eE][-+]?\\d+)?)",BINARY_NUMBER_RE="\\b(0b[01]+)",RE_STARTERS_RE="!|!=|!==|%|%=|&|&&|&=|\\*|\\*=|\\+|\\+=|,|-|-=|/=|/|:|;|<<|<<=|<=|<|===|==|=|>>>=|>>=|>=|>>>|>>|>|\\?|\\[|\\{|\\(|\\^|\\^=|\\||\\|=|\\|\\||~",SHEBANG=(opts={})=>{let beginShebang=/^#![ ]*\//;return opts.binary&&(opts.begin=concat(beginShebang,/.*\b/,opts.binary,/\b.*/)),inherit$1({scope:"meta",begin:beginShebang,end:/$/,relevance:0,"on:begin":(m4,resp)=>{m4.index!==0&&resp.ignoreMatch()}},opts)},BACKSLASH_ESCAPE={begin:"\\\\[\\s\\S]",relevance:0},APOS_STRING_MODE={scope:"string",begin:"'",end:"'",illegal:"\\n",contains:[BACKSLASH_ESCAPE]},QUOTE_STRING_MODE={scope:"string",begin:'"',end:'"',illegal:"\\n",contains:[BACKSLASH_ESCAPE]},PHRASAL_WORDS_MODE={begin:/\b(a|an|the|are|I'm|isn't|don't|doesn't|won't|but|just|should|pretty|simply|enough|gonna|going|wtf|so|such|will|you|your|they|like|more)\b/},COMMENT=function(begin,end,modeOptions={}){let mode=inherit$1({scope:"comment",begin,end,contains:[]},modeOptions);mode.contains.push({scope:"doctag",begin:"[ ]*(?=(TODO|FIXME|NOTE|BUG|OPTIMIZE|HACK|XXX):)",end:/(TODO|FIXME|NOTE|BUG|OPTIMIZE|HACK|XXX):/,excludeBegin:!0,relevance:0});let ENGLISH_WORD=either("I","a","is","so","us","to","at","if","in","it","on",/[A-Za-z]+['](d|ve|re|ll|t|s|n)/,/[A-Za-z]+[-][a-z]+/,/[A-Za-z][a-z]{2,}/);return mode.contains.push({begin:concat(/[ ]+/,"(",ENGLISH_WORD,/[.]?[:]?([.][ ]|[ ])/,"){3}")}),mode},C_LINE_COMMENT_MODE=COMMENT("//","$"),C_BLOCK_COMMENT_MODE=COMMENT("/\\*","\\*/"),HASH_COMMENT_MODE=COMMENT("#","$"),NUMBER_MODE={scope:"number",begin:NUMBER_RE,relevance:0},C_NUMBER_MODE={scope:"number",begin:C_NUMBER_RE,relevance:0},BINARY_NUMBER_MODE={scope:"number",begin:BINARY_NUMBER_RE,relevance:0},REGEXP_MODE={scope:"regexp",begin:/\/(?=[^/\n]*\/)/,end:/\/[gimuy]*/,contains:[BACKSLASH_ESCAPE,{begin:/\[/,end:/\]/,relevance:0,contains:[BACKSLASH_ESCAPE]}]},TITLE_MODE={scope:"title",begin:IDENT_RE,relevance:0},UNDERSCORE_TITLE_MODE={scope:"title",begin:UNDERSCORE_IDENT_RE,relevance:0},METHOD_GUARD={begin:"\\.\\s*"+UNDERSCORE_IDENT_RE,relevance:0},END_SAME_AS_BEGIN=function(mode){return Object.assign(mode,{"on:begin":(m4,resp)=>{resp.data._beginMatch=m4[1]},"on:end":(m4,resp)=>{resp.data._beginMatch!==m4[1]&&resp.ignoreMatch()}})},MODES=Object.freeze({__proto__:null,APOS_STRING_MODE,BACKSLASH_ESCAPE,BINARY_NUMBER_MODE,BINARY_NUMBER_RE,COMMENT,C_BLOCK_COMMENT_MODE,C_LINE_COMMENT_MODE,C_NUMBER_MODE,C_NUMBER_RE,END_SAME_AS_BEGIN,HASH_COMMENT_MODE,IDENT_RE,MATCH_NOTHING_RE,METHOD_GUARD,NUMBER_MODE,NUMBER_RE,PHRASAL_WORDS_MODE,QUOTE_STRING_MODE,REGEXP_MODE,RE_STARTERS_RE,SHEBANG,TITLE_MODE,UNDERSCORE_IDENT_RE,UNDERSCORE_TITLE_MODE});function skipIfHasPrecedingDot(match,response){match.input[match.index-1]==="."&&response.ignoreMatch()}function scopeClassName(mode,_parent){mode.className!==void 0&&(mode.scope=mode.className,delete mode.className)}function beginKeywords(mode,parent){parent&&mode.beginKeywords&&(mode.begin="\\b("+mode.beginKeywords.split(" ").join("|")+")(?!\\.)(?=\\b|\\s)",mode.__beforeBegin=skipIfHasPrecedingDot,mode.keywords=mode.keywords||mode.beginKeywords,delete mode.beginKeywords,mode.relevance===void 0&&(mode.relevance=0))}function compileIllegal(mode,_parent){Array.isArray(mode.illegal)&&(mode.illegal=either(...mode.illegal))}function compileMatch(mode,_parent){if(mode.match){if(mode.begin||mode.end)throw new Error("begin & end are not supported with match");mode.begin=mode.match,delete mode.match}}function compileRelevance(mode,_parent){mode.relevance===void 0&&(mode.relevance=1)}var beforeMatchExt=(mode,parent)=>{if(!mode.beforeMatch)return;if(mode.starts)throw new Error("beforeMatch cannot be used with starts");let originalMode=Object.assign({},mode);Object.keys(mode).forEach(key=>{delete mode[key]}),mode.keywords=originalMode.keywords,mode.begin=concat(originalMode.beforeMatch,lookahead(originalMode.begin)),mode.starts={relevance:0,contains:[Object.assign(originalMode,{endsParent:!0})]},mode.relevance=0,delete originalMode.beforeMatch},COMMON_KEYWORDS=["of","and","for","in","not","or","if","then","parent","list","value"],DEFAULT_KEYWORD_SCOPE="keyword";function compileKeywords(rawKeywords,caseInsensitive,scopeName=DEFAULT_KEYWORD_SCOPE){let compiledKeywords=Object.create(null);return typeof rawKeywords=="string"?compileList(scopeName,rawKeywords.split(" ")):Array.isArray(rawKeywords)?compileList(scopeName,rawKeywords):Object.keys(rawKeywords).forEach(function(scopeName2){Object.assign(compiledKeywords,compileKeywords(rawKeywords[scopeName2],caseInsensitive,scopeName2))}),compiledKeywords;function compileList(scopeName2,keywordList){caseInsensitive&&(keywordList=keywordList.map(x3=>x3.toLowerCase())),keywordList.forEach(function(keyword){let pair=keyword.split("|");compiledKeywords[pair[0]]=[scopeName2,scoreForKeyword(pair[0],pair[1])]})}}function scoreForKeyword(keyword,providedScore){return providedScore?Number(providedScore):commonKeyword(keyword)?0:1}function commonKeyword(keyword){return COMMON_KEYWORDS.includes(keyword.toLowerCase())}var seenDeprecations={},error=message=>{console.error(message)},warn=(message,...args)=>{console.log(`WARN: ${message}`,...args)},deprecated=(version2,message)=>{seenDeprecations[`${version2}/${message}`]||(console.log(`Deprecated as of ${version2}. ${message}`),seenDeprecations[`${version2}/${message}`]=!0)},MultiClassError=new Error;function remapScopeNames(mode,regexes,{key}){let offset=0,scopeNames=mode[key],emit={},positions={};for(let i3=1;i3<=regexes.length;i3++)positions[i3+offset]=scopeNames[i3],emit[i3+offset]=!0,offset+=countMatchGroups(regexes[i3-1]);mode[key]=positions,mode[key]._emit=emit,mode[key]._multi=!0}function beginMultiClass(mode){if(Array.isArray(mode.begin)){if(mode.skip||mode.excludeBegin||mode.returnBegin)throw error("skip, excludeBegin, returnBegin not compatible with beginScope: {}"),MultiClassError;if(typeof mode.beginScope!="object"||mode.beginScope===null)throw error("beginScope must be object"),MultiClassError;remapScopeNames(mode,mode.begin,{key:"beginScope"}),mode.begin=_rewriteBackreferences(mode.begin,{joinWith:""})}}function endMultiClass(mode){if(Array.isArray(mode.end)){if(mode.skip||mode.excludeEnd||mode.returnEnd)throw error("skip, excludeEnd, returnEnd not compatible with endScope: {}"),MultiClassError;if(typeof mode.endScope!="object"||mode.endScope===null)throw error("endScope must be object"),MultiClassError;remapScopeNames(mode,mode.end,{key:"endScope"}),mode.end=_rewriteBackreferences(mode.end,{joinWith:""})}}function scopeSugar(mode){mode.scope&&typeof mode.scope=="object"&&mode.scope!==null&&(mode.beginScope=mode.scope,delete mode.scope)}function MultiClass(mode){scopeSugar(mode),typeof mode.beginScope=="string"&&(mode.beginScope={_wrap:mode.beginScope}),typeof mode.endScope=="string"&&(mode.endScope={_wrap:mode.endScope}),beginMultiClass(mode),endMultiClass(mode)}function compileLanguage(language){function langRe(value,global){return new RegExp(source(value),"m"+(language.case_insensitive?"i":"")+(language.unicodeRegex?"u":"")+(global?"g":""))}class MultiRegex{constructor(){this.matchIndexes={},this.regexes=[],this.matchAt=1,this.position=0}addRule(re,opts){opts.position=this.position++,this.matchIndexes[this.matchAt]=opts,this.regexes.push([opts,re]),this.matchAt+=countMatchGroups(re)+1}compile(){this.regexes.length===0&&(this.exec=()=>null);let terminators=this.regexes.map(el=>el[1]);this.matcherRe=langRe(_rewriteBackreferences(terminators,{joinWith:"|"}),!0),this.lastIndex=0}exec(s3){this.matcherRe.lastIndex=this.lastIndex;let match=this.matcherRe.exec(s3);if(!match)return null;let i3=match.findIndex((el,i4)=>i4>0&&el!==void 0),matchData=this.matchIndexes[i3];return match.splice(0,i3),Object.assign(match,matchData)}}class ResumableMultiRegex{constructor(){this.rules=[],this.multiRegexes=[],this.count=0,this.lastIndex=0,this.regexIndex=0}getMatcher(index){if(this.multiRegexes[index])return this.multiRegexes[index];let matcher=new MultiRegex;return this.rules.slice(index).forEach(([re,opts])=>matcher.addRule(re,opts)),matcher.compile(),this.multiRegexes[index]=matcher,matcher}resumingScanAtSamePosition(){return this.regexIndex!==0}considerAll(){this.regexIndex=0}addRule(re,opts){this.rules.push([re,opts]),opts.type==="begin"&&this.count++}exec(s3){let m4=this.getMatcher(this.regexIndex);m4.lastIndex=this.lastIndex;let result=m4.exec(s3);if(this.resumingScanAtSamePosition()&&!(result&&result.index===this.lastIndex)){let m22=this.getMatcher(0);m22.lastIndex=this.lastIndex+1,result=m22.exec(s3)}return result&&(this.regexIndex+=result.position+1,this.regexIndex===this.count&&this.considerAll()),result}}function buildModeRegex(mode){let mm=new ResumableMultiRegex;return mode.contains.forEach(term=>mm.addRule(term.begin,{rule:term,type:"begin"})),mode.terminatorEnd&&mm.addRule(mode.terminatorEnd,{type:"end"}),mode.illegal&&mm.addRule(mode.illegal,{type:"illegal"}),mm}function compileMode(mode,parent){let cmode=mode;if(mode.isCompiled)return cmode;[scopeClassName,compileMatch,MultiClass,beforeMatchExt].forEach(ext=>ext(mode,parent)),language.compilerExtensions.forEach(ext=>ext(mode,parent)),mode.__beforeBegin=null,[beginKeywords,compileIllegal,compileRelevance].forEach(ext=>ext(mode,parent)),mode.isCompiled=!0;let keywordPattern=null;return typeof mode.keywords=="object"&&mode.keywords.$pattern&&(mode.keywords=Object.assign({},mode.keywords),keywordPattern=mode.keywords.$pattern,delete mode.keywords.$pattern),keywordPattern=keywordPattern||/\w+/,mode.keywords&&(mode.keywords=compileKeywords(mode.keywords,language.case_insensitive)),cmode.keywordPatternRe=langRe(keywordPattern,!0),parent&&(mode.begin||(mode.begin=/\B|\b/),cmode.beginRe=langRe(cmode.begin),!mode.end&&!mode.endsWithParent&&(mode.end=/\B|\b/),mode.end&&(cmode.endRe=langRe(cmode.end)),cmode.terminatorEnd=source(cmode.end)||"",mode.endsWithParent&&parent.terminatorEnd&&(cmode.terminatorEnd+=(mode.end?"|":"")+parent.terminatorEnd)),mode.illegal&&(cmode.illegalRe=langRe(mode.illegal)),mode.contains||(mode.contains=[]),mode.contains=[].concat(...mode.contains.map(function(c3){return expandOrCloneMode(c3==="self"?mode:c3)})),mode.contains.forEach(function(c3){compileMode(c3,cmode)}),mode.starts&&compileMode(mode.starts,parent),cmode.matcher=buildModeRegex(cmode),cmode}if(language.compilerExtensions||(language.compilerExtensions=[]),language.contains&&language.contains.includes("self"))throw new Error("ERR: contains `self` is not supported at the top-level of a language.  See documentation.");return language.classNameAliases=inherit$1(language.classNameAliases||{}),compileMode(language)}function dependencyOnParent(mode){return mode?mode.endsWithParent||dependencyOnParent(mode.starts):!1}function expandOrCloneMode(mode){return mode.variants&&!mode.cachedVariants&&(mode.cachedVariants=mode.variants.map(function(variant){return inherit$1(mode,{variants:null},variant)})),mode.cachedVariants?mode.cachedVariants:dependencyOnParent(mode)?inherit$1(mode,{starts:mode.starts?inherit$1(mode.starts):null}):Object.isFrozen(mode)?inherit$1(mode):mode}var version="11.12.0",HTMLInjectionError=class extends Error{constructor(reason,html){super(reason),this.name="HTMLInjectionError",this.html=html}},escape=escapeHTML,inherit=inherit$1,NO_MATCH=Symbol("nomatch"),MAX_KEYWORD_HITS=7,HLJS=function(hljs){let languages=Object.create(null),aliases=Object.create(null),plugins=[],SAFE_MODE=!0,LANGUAGE_NOT_FOUND="Could not find the language '{}', did you forget to load/include a language module?",PLAINTEXT_LANGUAGE={disableAutodetect:!0,name:"Plain text",contains:[]},options={ignoreUnescapedHTML:!1,throwUnescapedHTML:!1,noHighlightRe:/^(no-?highlight)$/i,languageDetectRe:/\blang(?:uage)?-([\w-]+)\b/i,classPrefix:"hljs-",cssSelector:"pre code",languages:null,__emitter:TokenTreeEmitter};function shouldNotHighlight(languageName){return options.noHighlightRe.test(languageName)}function blockLanguage(block){let classes=block.className+" ";classes+=block.parentNode?block.parentNode.className:"";let match=options.languageDetectRe.exec(classes);if(match){let language=getLanguage(match[1]);return language||(warn(LANGUAGE_NOT_FOUND.replace("{}",match[1])),warn("Falling back to no-highlight mode for this block.",block)),language?match[1]:"no-highlight"}return classes.split(/\s+/).find(_class=>shouldNotHighlight(_class)||getLanguage(_class))}function highlight2(codeOrLanguageName,optionsOrCode,ignoreIllegals){let code="",languageName="";typeof optionsOrCode=="object"?(code=codeOrLanguageName,ignoreIllegals=optionsOrCode.ignoreIllegals,languageName=optionsOrCode.language):(deprecated("10.7.0","highlight(lang, code, ...args) has been deprecated."),deprecated("10.7.0",`Please use highlight(code, options) instead.
https://github.com/highlightjs/highlight.js/issues/2277`),languageName=codeOrLanguageName,code=optionsOrCode),ignoreIllegals===void 0&&(ignoreIllegals=!0);let context={code,language:languageName};fire("before:highlight",context);let result=context.result?context.result:_highlight(context.language,context.code,ignoreIllegals);return result.code=context.code,fire("after:highlight",result),result}function _highlight(languageName,codeToHighlight,ignoreIllegals,continuation){let keywordHits=Object.create(null);function keywordData(mode,matchText){return mode.keywords[matchText]}function processKeywords(){if(!top.keywords){emitter.addText(modeBuffer);return}let lastIndex=0;top.keywordPatternRe.lastIndex=0;let match=top.keywordPatternRe.exec(modeBuffer),buf="";for(;match;){buf+=modeBuffer.substring(lastIndex,match.index);let word=language.case_insensitive?match[0].toLowerCase():match[0],data=keywordData(top,word);if(data){let[kind,keywordRelevance]=data;if(emitter.addText(buf),buf="",keywordHits[word]=(keywordHits[word]||0)+1,keywordHits[word]<=MAX_KEYWORD_HITS&&(relevance+=keywordRelevance),kind.startsWith("_"))buf+=match[0];else{let cssClass=language.classNameAliases[kind]||kind;emitKeyword(match[0],cssClass)}}else buf+=match[0];lastIndex=top.keywordPatternRe.lastIndex,match=top.keywordPatternRe.exec(modeBuffer)}buf+=modeBuffer.substring(lastIndex),emitter.addText(buf)}function processSubLanguage(){if(modeBuffer==="")return;let result2=null;if(typeof top.subLanguage=="string"){if(!languages[top.subLanguage]){emitter.addText(modeBuffer);return}result2=_highlight(top.subLanguage,modeBuffer,!0,continuations[top.subLanguage]),continuations[top.subLanguage]=result2._top}else result2=highlightAuto(modeBuffer,top.subLanguage.length?top.subLanguage:null);top.relevance>0&&(relevance+=result2.relevance),emitter.__addSublanguage(result2._emitter,result2.language)}function processBuffer(){top.subLanguage!=null?processSubLanguage():processKeywords(),modeBuffer=""}function emitKeyword(keyword,scope){keyword!==""&&(emitter.startScope(scope),emitter.addText(keyword),emitter.endScope())}function emitMultiClass(scope,match){let i3=1,max=match.length-1;for(;i3<=max;){if(!scope._emit[i3]){i3++;continue}let klass=language.classNameAliases[scope[i3]]||scope[i3],text2=match[i3];klass?emitKeyword(text2,klass):(modeBuffer=text2,processKeywords(),modeBuffer=""),i3++}}function startNewMode(mode,match){return mode.scope&&typeof mode.scope=="string"&&emitter.openNode(language.classNameAliases[mode.scope]||mode.scope),mode.beginScope&&(mode.beginScope._wrap?(emitKeyword(modeBuffer,language.classNameAliases[mode.beginScope._wrap]||mode.beginScope._wrap),modeBuffer=""):mode.beginScope._multi&&(emitMultiClass(mode.beginScope,match),modeBuffer="")),top=Object.create(mode,{parent:{value:top}}),top}function endOfMode(mode,match,matchPlusRemainder){let matched=startsWith(mode.endRe,matchPlusRemainder);if(matched){if(mode["on:end"]){let resp=new Response(mode);mode["on:end"](match,resp),resp.isMatchIgnored&&(matched=!1)}if(matched){for(;mode.endsParent&&mode.parent;)mode=mode.parent;return mode}}if(mode.endsWithParent)return endOfMode(mode.parent,match,matchPlusRemainder)}function doIgnore(lexeme){return top.matcher.regexIndex===0?(modeBuffer+=lexeme[0],1):(resumeScanAtSamePosition=!0,0)}function doBeginMatch(match){let lexeme=match[0],newMode=match.rule,resp=new Response(newMode),beforeCallbacks=[newMode.__beforeBegin,newMode["on:begin"]];for(let cb of beforeCallbacks)if(cb&&(cb(match,resp),resp.isMatchIgnored))return doIgnore(lexeme);return newMode.skip?modeBuffer+=lexeme:(newMode.excludeBegin&&(modeBuffer+=lexeme),processBuffer(),!newMode.returnBegin&&!newMode.excludeBegin&&(modeBuffer=lexeme)),startNewMode(newMode,match),newMode.returnBegin?0:lexeme.length}function doEndMatch(match){let lexeme=match[0],matchPlusRemainder=codeToHighlight.substring(match.index),endMode=endOfMode(top,match,matchPlusRemainder);if(!endMode)return NO_MATCH;let origin=top;top.endScope&&top.endScope._wrap?(processBuffer(),emitKeyword(lexeme,top.endScope._wrap)):top.endScope&&top.endScope._multi?(processBuffer(),emitMultiClass(top.endScope,match)):origin.skip?modeBuffer+=lexeme:(origin.returnEnd||origin.excludeEnd||(modeBuffer+=lexeme),processBuffer(),origin.excludeEnd&&(modeBuffer=lexeme));do top.scope&&emitter.closeNode(),!top.skip&&!top.subLanguage&&(relevance+=top.relevance),top=top.parent;while(top!==endMode.parent);return endMode.starts&&startNewMode(endMode.starts,match),origin.returnEnd?0:lexeme.length}function processContinuations(){let list=[];for(let current=top;current!==language;current=current.parent)current.scope&&list.unshift(current.scope);list.forEach(item=>emitter.openNode(item))}let lastMatch={};function processLexeme(textBeforeMatch,match){let lexeme=match&&match[0];if(modeBuffer+=textBeforeMatch,lexeme==null)return processBuffer(),0;if(lastMatch.type==="begin"&&match.type==="end"&&lastMatch.index===match.index&&lexeme===""){if(modeBuffer+=codeToHighlight.slice(match.index,match.index+1),!SAFE_MODE){let err=new Error(`0 width match regex (${languageName})`);throw err.languageName=languageName,err.badRule=lastMatch.rule,err}return 1}if(lastMatch=match,match.type==="begin")return doBeginMatch(match);if(match.type==="illegal"&&!ignoreIllegals){let err=new Error('Illegal lexeme "'+lexeme+'" for mode "'+(top.scope||"<unnamed>")+'"');throw err.mode=top,err}else if(match.type==="end"){let processed=doEndMatch(match);if(processed!==NO_MATCH)return processed}if(match.type==="illegal"&&lexeme==="")return match.index===codeToHighlight.length||(modeBuffer+=`
`),1;if(iterations>1e5&&iterations>match.index*3)throw new Error("potential infinite loop, way more iterations than matches");return modeBuffer+=lexeme,lexeme.length}let language=getLanguage(languageName);if(!language)throw error(LANGUAGE_NOT_FOUND.replace("{}",languageName)),new Error('Unknown language: "'+languageName+'"');let md=compileLanguage(language),result="",top=continuation||md,continuations={},emitter=new options.__emitter(options);processContinuations();let modeBuffer="",relevance=0,index=0,iterations=0,resumeScanAtSamePosition=!1;try{if(language.__emitTokens)language.__emitTokens(codeToHighlight,emitter);else{for(top.matcher.considerAll();;){iterations++,resumeScanAtSamePosition?resumeScanAtSamePosition=!1:top.matcher.considerAll(),top.matcher.lastIndex=index;let match=top.matcher.exec(codeToHighlight);if(!match)break;let beforeMatch=codeToHighlight.substring(index,match.index),processedCount=processLexeme(beforeMatch,match);index=match.index+processedCount}processLexeme(codeToHighlight.substring(index))}return emitter.finalize(),result=emitter.toHTML(),{language:languageName,value:result,relevance,illegal:!1,_emitter:emitter,_top:top}}catch(err){if(err.message&&err.message.includes("Illegal"))return{language:languageName,value:escape(codeToHighlight),illegal:!0,relevance:0,_illegalBy:{message:err.message,index,context:codeToHighlight.slice(index-100,index+100),mode:err.mode,resultSoFar:result},_emitter:emitter};if(SAFE_MODE)return{language:languageName,value:escape(codeToHighlight),illegal:!1,relevance:0,errorRaised:err,_emitter:emitter,_top:top};throw err}}function justTextHighlightResult(code){let result={value:escape(code),illegal:!1,relevance:0,_top:PLAINTEXT_LANGUAGE,_emitter:new options.__emitter(options)};return result._emitter.addText(code),result}function highlightAuto(code,languageSubset){languageSubset=languageSubset||options.languages||Object.keys(languages);let plaintext=justTextHighlightResult(code),results=languageSubset.filter(getLanguage).filter(autoDetection).map(name=>_highlight(name,code,!1));results.unshift(plaintext);let sorted2=results.sort((a3,b2)=>{if(a3.relevance!==b2.relevance)return b2.relevance-a3.relevance;if(a3.language&&b2.language){if(getLanguage(a3.language).supersetOf===b2.language)return 1;if(getLanguage(b2.language).supersetOf===a3.language)return-1}return 0}),[best,secondBest]=sorted2,result=best;return result.secondBest=secondBest,result}function updateClassName(element2,currentLang,resultLang){let language=currentLang&&aliases[currentLang]||resultLang;element2.classList.add("hljs"),element2.classList.add(`language-${language}`)}function highlightElement(element2){let node=null,language=blockLanguage(element2);if(shouldNotHighlight(language))return;if(fire("before:highlightElement",{el:element2,language}),element2.dataset.highlighted){console.log("Element previously highlighted. To highlight again, first unset `dataset.highlighted`.",element2);return}if(element2.children.length>0&&(options.ignoreUnescapedHTML||(console.warn("One of your code blocks includes unescaped HTML. This is a potentially serious security risk."),console.warn("https://github.com/highlightjs/highlight.js/wiki/security"),console.warn("The element with unescaped HTML:"),console.warn(element2)),options.throwUnescapedHTML))throw new HTMLInjectionError("One of your code blocks includes unescaped HTML.",element2.innerHTML);node=element2;let text2=node.textContent,result=language?highlight2(text2,{language,ignoreIllegals:!0}):highlightAuto(text2);element2.innerHTML=result.value,element2.dataset.highlighted="yes",updateClassName(element2,language,result.language),element2.result={language:result.language,re:result.relevance,relevance:result.relevance},result.secondBest&&(element2.secondBest={language:result.secondBest.language,relevance:result.secondBest.relevance}),fire("after:highlightElement",{el:element2,result,text:text2})}function configure(userOptions){options=inherit(options,userOptions)}let initHighlighting=()=>{highlightAll(),deprecated("10.6.0","initHighlighting() deprecated.  Use highlightAll() now.")};function initHighlightingOnLoad(){highlightAll(),deprecated("10.6.0","initHighlightingOnLoad() deprecated.  Use highlightAll() now.")}let wantsHighlight=!1;function highlightAll(){function boot(){highlightAll()}if(document.readyState==="loading"){wantsHighlight||window.addEventListener("DOMContentLoaded",boot,!1),wantsHighlight=!0;return}document.querySelectorAll(options.cssSelector).forEach(highlightElement)}function registerLanguage(languageName,languageDefinition){let lang=null;try{lang=languageDefinition(hljs)}catch(error$1){if(error("Language definition for '{}' could not be registered.".replace("{}",languageName)),SAFE_MODE)error(error$1);else throw error$1;lang=PLAINTEXT_LANGUAGE}lang.name||(lang.name=languageName),languages[languageName]=lang,lang.rawDefinition=languageDefinition.bind(null,hljs),lang.aliases&&registerAliases(lang.aliases,{languageName})}function unregisterLanguage(languageName){delete languages[languageName];for(let alias of Object.keys(aliases))aliases[alias]===languageName&&delete aliases[alias]}function listLanguages(){return Object.keys(languages)}function getLanguage(name){return name=(name||"").toLowerCase(),languages[name]||languages[aliases[name]]}function registerAliases(aliasList,{languageName}){typeof aliasList=="string"&&(aliasList=[aliasList]),aliasList.forEach(alias=>{aliases[alias.toLowerCase()]=languageName})}function autoDetection(name){let lang=getLanguage(name);return lang&&!lang.disableAutodetect}function upgradePluginAPI(plugin){plugin["before:highlightBlock"]&&!plugin["before:highlightElement"]&&(plugin["before:highlightElement"]=data=>{plugin["before:highlightBlock"](Object.assign({block:data.el},data))}),plugin["after:highlightBlock"]&&!plugin["after:highlightElement"]&&(plugin["after:highlightElement"]=data=>{plugin["after:highlightBlock"](Object.assign({block:data.el},data))})}function addPlugin(plugin){upgradePluginAPI(plugin),plugins.push(plugin)}function removePlugin(plugin){let index=plugins.indexOf(plugin);index!==-1&&plugins.splice(index,1)}function fire(event,args){let cb=event;plugins.forEach(function(plugin){plugin[cb]&&plugin[cb](args)})}function deprecateHighlightBlock(el){return deprecated("10.7.0","highlightBlock will be removed entirely in v12.0"),deprecated("10.7.0","Please use highlightElement now."),highlightElement(el)}Object.assign(hljs,{highlight:highlight2,highlightAuto,highlightAll,highlightElement,highlightBlock:deprecateHighlightBlock,configure,initHighlighting,initHighlightingOnLoad,registerLanguage,unregisterLanguage,listLanguages,getLanguage,registerAliases,autoDetection,inherit,addPlugin,removePlugin}),hljs.debugMode=function(){SAFE_MODE=!1},hljs.safeMode=function(){SAFE_MODE=!0},hljs.versionString=version,hljs.regex={concat,lookahead,either,optional,anyNumberOfTimes};for(let key in MODES)typeof MODES[key]=="object"&&deepFreeze(MODES[key]);return Object.assign(hljs,MODES),hljs},highlight=HLJS({});highlight.newInstance=()=>HLJS({});module.exports=highlight;highlight.HighlightJS=highlight;highlight.default=highlight}});var n,l,u,t,i,r,o,e,f,c,a,s,h,p,v,y,d={},w=[],_=/acit|ex(?:s|g|n|p|$)|rph|grid|ows|mnc|ntw|ine[ch]|zoo|^ord|itera/i,g=Array.isArray;function m(n3,l3){for(var u4 in l3)n3[u4]=l3[u4];return n3}function b(n3){n3&&n3.parentNode&&n3.parentNode.removeChild(n3)}function k(l3,u4,t5){var i3,r3,o4,e3={};for(o4 in u4)o4=="key"?i3=u4[o4]:o4=="ref"?r3=u4[o4]:e3[o4]=u4[o4];if(arguments.length>2&&(e3.children=arguments.length>3?n.call(arguments,2):t5),typeof l3=="function"&&l3.defaultProps!=null)for(o4 in l3.defaultProps)e3[o4]===void 0&&(e3[o4]=l3.defaultProps[o4]);return x(l3,e3,i3,r3,null)}function x(n3,t5,i3,r3,o4){var e3={type:n3,props:t5,key:i3,ref:r3,__k:null,__:null,__b:0,__e:null,__c:null,constructor:void 0,__v:o4??++u,__i:-1,__u:0};return o4==null&&l.vnode!=null&&l.vnode(e3),e3}function S(n3){return n3.children}function C(n3,l3){this.props=n3,this.context=l3}function $(n3,l3){if(l3==null)return n3.__?$(n3.__,n3.__i+1):null;for(var u4;l3<n3.__k.length;l3++)if((u4=n3.__k[l3])!=null&&u4.__e!=null)return u4.__e;return typeof n3.type=="function"?$(n3):null}function I(n3){if(n3.__P&&n3.__d){var u4=n3.__v,t5=u4.__e,i3=[],r3=[],o4=m({},u4);o4.__v=u4.__v+1,l.vnode&&l.vnode(o4),q(n3.__P,o4,u4,n3.__n,n3.__P.namespaceURI,32&u4.__u?[t5]:null,i3,t5??$(u4),!!(32&u4.__u),r3),o4.__v=u4.__v,o4.__.__k[o4.__i]=o4,D(i3,o4,r3),u4.__e=u4.__=null,o4.__e!=t5&&P(o4)}}function P(n3){if((n3=n3.__)!=null&&n3.__c!=null)return n3.__e=n3.__c.base=null,n3.__k.some(function(l3){if(l3!=null&&l3.__e!=null)return n3.__e=n3.__c.base=l3.__e}),P(n3)}function A(n3){(!n3.__d&&(n3.__d=!0)&&i.push(n3)&&!H.__r++||r!=l.debounceRendering)&&((r=l.debounceRendering)||o)(H)}function H(){try{for(var n3,l3=1;i.length;)i.length>l3&&i.sort(e),n3=i.shift(),l3=i.length,I(n3)}finally{i.length=H.__r=0}}function L(n3,l3,u4,t5,i3,r3,o4,e3,f4,c3,a3){var s3,h3,p3,v3,y3,_3,g2=t5&&t5.__k||w,m4=l3.length;for(f4=T(u4,l3,g2,f4,m4),s3=0;s3<m4;s3++)(p3=u4.__k[s3])!=null&&(h3=p3.__i!=-1&&g2[p3.__i]||d,p3.__i=s3,_3=q(n3,p3,h3,i3,r3,o4,e3,f4,c3,a3),v3=p3.__e,p3.ref&&h3.ref!=p3.ref&&(h3.ref&&J(h3.ref,null,p3),a3.push(p3.ref,p3.__c||v3,p3)),y3==null&&v3!=null&&(y3=v3),4&p3.__u?(f4=j(p3,f4,n3),h3.__e&&(h3.__e=null)):typeof p3.type=="function"&&_3!==void 0?f4=_3:v3&&(f4=v3.nextSibling),p3.__u&=-7);return u4.__e=y3,f4}function T(n3,l3,u4,t5,i3){var r3,o4,e3,f4,c3,a3=u4.length,s3=a3,h3=0;for(n3.__k=new Array(i3),r3=0;r3<i3;r3++)(o4=l3[r3])!=null&&typeof o4!="boolean"&&typeof o4!="function"?(typeof o4=="string"||typeof o4=="number"||typeof o4=="bigint"||o4.constructor==String?o4=n3.__k[r3]=x(null,o4,null,null,null):g(o4)?o4=n3.__k[r3]=x(S,{children:o4},null,null,null):o4.constructor===void 0&&o4.__b>0?o4=n3.__k[r3]=x(o4.type,o4.props,o4.key,o4.ref?o4.ref:null,o4.__v):n3.__k[r3]=o4,f4=r3+h3,o4.__=n3,o4.__b=n3.__b+1,e3=null,(c3=o4.__i=O(o4,u4,f4,s3))!=-1&&(s3--,(e3=u4[c3])&&(e3.__u|=2)),e3==null||e3.__v==null?(c3==-1&&(i3>a3?h3--:i3<a3&&h3++),typeof o4.type!="function"&&(o4.__u|=4)):c3!=f4&&(c3==f4-1?h3--:c3==f4+1?h3++:(c3>f4?h3--:h3++,o4.__u|=4))):n3.__k[r3]=null;if(s3)for(r3=0;r3<a3;r3++)(e3=u4[r3])!=null&&(2&e3.__u)==0&&(e3.__e==t5&&(t5=$(e3)),K(e3,e3));return t5}function j(n3,l3,u4){var t5,i3;if(typeof n3.type=="function"){for(t5=n3.__k,i3=0;t5&&i3<t5.length;i3++)t5[i3]&&(t5[i3].__=n3,l3=j(t5[i3],l3,u4));return l3}n3.__e!=l3&&(l3&&n3.type&&!l3.parentNode&&(l3=$(n3)),l3=u4.insertBefore(n3.__e,l3||null));do l3=l3&&l3.nextSibling;while(l3!=null&&l3.nodeType==8);return l3}function F(n3,l3){return l3=l3||[],n3==null||typeof n3=="boolean"||(g(n3)?n3.some(function(n4){F(n4,l3)}):l3.push(n3)),l3}function O(n3,l3,u4,t5){var i3,r3,o4,e3=n3.key,f4=n3.type,c3=l3[u4],a3=c3!=null&&(2&c3.__u)==0;if(c3===null&&e3==null||a3&&e3==c3.key&&f4==c3.type)return u4;if(t5>(a3?1:0)){for(i3=u4-1,r3=u4+1;i3>=0||r3<l3.length;)if((c3=l3[o4=i3>=0?i3--:r3++])!=null&&(2&c3.__u)==0&&e3==c3.key&&f4==c3.type)return o4}return-1}function z(n3,l3,u4){l3[0]=="-"?n3.setProperty(l3,u4??""):n3[l3]=u4==null?"":typeof u4!="number"||_.test(l3)?u4:u4+"px"}function N(n3,l3,u4,t5,i3){var r3,o4;n:if(l3=="style")if(typeof u4=="string")n3.style.cssText=u4;else{if(typeof t5=="string"&&(n3.style.cssText=t5=""),t5)for(l3 in t5)u4&&l3 in u4||z(n3.style,l3,"");if(u4)for(l3 in u4)t5&&u4[l3]==t5[l3]||z(n3.style,l3,u4[l3])}else if(l3[0]=="o"&&l3[1]=="n")r3=l3!=(l3=l3.replace(s,"$1")),o4=l3.toLowerCase(),l3=o4 in n3||l3=="onFocusOut"||l3=="onFocusIn"?o4.slice(2):l3.slice(2),n3.l||(n3.l={}),n3.l[l3+r3]=u4,u4?t5?u4[a]=t5[a]:(u4[a]=h,n3.addEventListener(l3,r3?v:p,r3)):n3.removeEventListener(l3,r3?v:p,r3);else{if(i3=="http://www.w3.org/2000/svg")l3=l3.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(l3!="width"&&l3!="height"&&l3!="href"&&l3!="list"&&l3!="form"&&l3!="tabIndex"&&l3!="download"&&l3!="rowSpan"&&l3!="colSpan"&&l3!="role"&&l3!="popover"&&l3 in n3)try{n3[l3]=u4??"";break n}catch{}typeof u4=="function"||(u4==null||u4===!1&&l3[4]!="-"?n3.removeAttribute(l3):n3.setAttribute(l3,l3=="popover"&&u4==1?"":u4))}}function V(n3){return function(u4){if(this.l){var t5=this.l[u4.type+n3];if(u4[c]==null)u4[c]=h++;else if(u4[c]<t5[a])return;return t5(l.event?l.event(u4):u4)}}}function q(n3,u4,t5,i3,r3,o4,e3,f4,c3,a3){var s3,h3,p3,v3,y3,d3,_3,k3,x3,M,I2,P2,A3,H2,T3,j3,F2=u4.type;if(u4.constructor!==void 0)return null;128&t5.__u&&(c3=!!(32&t5.__u),o4=[f4=u4.__e=t5.__e]),(s3=l.__b)&&s3(u4);n:if(typeof F2=="function"){h3=e3.length;try{if(x3=u4.props,M=F2.prototype&&F2.prototype.render,I2=(s3=F2.contextType)&&i3[s3.__c],P2=s3?I2?I2.props.value:s3.__:i3,t5.__c?k3=(p3=u4.__c=t5.__c).__=p3.__E:(M?u4.__c=p3=new F2(x3,P2):(u4.__c=p3=new C(x3,P2),p3.constructor=F2,p3.render=Q),I2&&I2.sub(p3),p3.state||(p3.state={}),p3.__n=i3,v3=p3.__d=!0,p3.__h=[],p3._sb=[]),M&&p3.__s==null&&(p3.__s=p3.state),M&&F2.getDerivedStateFromProps!=null&&(p3.__s==p3.state&&(p3.__s=m({},p3.__s)),m(p3.__s,F2.getDerivedStateFromProps(x3,p3.__s))),y3=p3.props,d3=p3.state,p3.__v=u4,v3)M&&F2.getDerivedStateFromProps==null&&p3.componentWillMount!=null&&p3.componentWillMount(),M&&p3.componentDidMount!=null&&p3.__h.push(p3.componentDidMount);else{if(M&&F2.getDerivedStateFromProps==null&&x3!==y3&&p3.componentWillReceiveProps!=null&&p3.componentWillReceiveProps(x3,P2),u4.__v==t5.__v||!p3.__e&&p3.shouldComponentUpdate!=null&&p3.shouldComponentUpdate(x3,p3.__s,P2)===!1){u4.__v!=t5.__v&&(p3.props=x3,p3.state=p3.__s,p3.__d=!1),u4.__e=t5.__e,u4.__k=t5.__k,u4.__k.some(function(n4){n4&&(n4.__=u4)}),w.push.apply(p3.__h,p3._sb),p3._sb=[],p3.__h.length&&e3.push(p3),f4=$(t5);break n}p3.componentWillUpdate!=null&&p3.componentWillUpdate(x3,p3.__s,P2),M&&p3.componentDidUpdate!=null&&p3.__h.push(function(){p3.componentDidUpdate(y3,d3,_3)})}if(p3.context=P2,p3.props=x3,p3.__P=n3,p3.__e=!1,A3=l.__r,H2=0,M)p3.state=p3.__s,p3.__d=!1,A3&&A3(u4),s3=p3.render(p3.props,p3.state,p3.context),w.push.apply(p3.__h,p3._sb),p3._sb=[];else do p3.__d=!1,A3&&A3(u4),s3=p3.render(p3.props,p3.state,p3.context),p3.state=p3.__s;while(p3.__d&&++H2<25);p3.state=p3.__s,p3.getChildContext!=null&&(i3=m(m({},i3),p3.getChildContext())),M&&!v3&&p3.getSnapshotBeforeUpdate!=null&&(_3=p3.getSnapshotBeforeUpdate(y3,d3)),T3=s3!=null&&s3.type===S&&s3.key==null?E(s3.props.children):s3,f4=L(n3,g(T3)?T3:[T3],u4,t5,i3,r3,o4,e3,f4,c3,a3),p3.base=u4.__e,u4.__u&=-161,p3.__h.length&&e3.push(p3),k3&&(p3.__E=p3.__=null)}catch(n4){if(e3.length=h3,u4.__v=null,c3||o4!=null){if(n4.then){for(u4.__u|=c3?160:128;f4&&f4.nodeType==8&&f4.nextSibling;)f4=f4.nextSibling;o4!=null&&(o4[o4.indexOf(f4)]=null),u4.__e=f4}else if(o4!=null)for(j3=o4.length;j3--;)b(o4[j3])}else u4.__e=t5.__e;u4.__k==null&&(u4.__k=t5.__k||[]),n4.then||B(u4),l.__e(n4,u4,t5)}}else o4==null&&u4.__v==t5.__v?(u4.__k=t5.__k,u4.__e=t5.__e):f4=u4.__e=G(t5.__e,u4,t5,i3,r3,o4,e3,c3,a3);return(s3=l.diffed)&&s3(u4),128&u4.__u?void 0:f4}function B(n3){n3&&(n3.__c&&(n3.__c.__e=!0),n3.__k&&n3.__k.some(B))}function D(n3,u4,t5){for(var i3=0;i3<t5.length;i3++)J(t5[i3],t5[++i3],t5[++i3]);l.__c&&l.__c(u4,n3),n3.some(function(u5){try{n3=u5.__h,u5.__h=[],n3.some(function(n4){n4.call(u5)})}catch(n4){l.__e(n4,u5.__v)}})}function E(n3){return typeof n3!="object"||n3==null||n3.__b>0?n3:g(n3)?n3.map(E):n3.constructor!==void 0?null:m({},n3)}function G(u4,t5,i3,r3,o4,e3,f4,c3,a3){var s3,h3,p3,v3,y3,w3,_3,m4=i3.props||d,k3=t5.props,x3=t5.type;if(x3=="svg"?o4="http://www.w3.org/2000/svg":x3=="math"?o4="http://www.w3.org/1998/Math/MathML":o4||(o4="http://www.w3.org/1999/xhtml"),e3!=null){for(s3=0;s3<e3.length;s3++)if((y3=e3[s3])&&"setAttribute"in y3==!!x3&&(x3?y3.localName==x3:y3.nodeType==3)){u4=y3,e3[s3]=null;break}}if(u4==null){if(x3==null)return document.createTextNode(k3);u4=document.createElementNS(o4,x3,k3.is&&k3),c3&&(l.__m&&l.__m(t5,e3),c3=!1),e3=null}if(x3==null)m4===k3||c3&&u4.data==k3||(u4.data=k3);else{if(e3=x3=="textarea"&&k3.defaultValue!=null?null:e3&&n.call(u4.childNodes),!c3&&e3!=null)for(m4={},s3=0;s3<u4.attributes.length;s3++)m4[(y3=u4.attributes[s3]).name]=y3.value;for(s3 in m4)y3=m4[s3],s3=="dangerouslySetInnerHTML"?p3=y3:s3=="children"||s3 in k3||s3=="value"&&"defaultValue"in k3||s3=="checked"&&"defaultChecked"in k3||N(u4,s3,null,y3,o4);for(s3 in k3)y3=k3[s3],s3=="children"?v3=y3:s3=="dangerouslySetInnerHTML"?h3=y3:s3=="value"?w3=y3:s3=="checked"?_3=y3:c3&&typeof y3!="function"||m4[s3]===y3||N(u4,s3,y3,m4[s3],o4);if(h3)c3||p3&&(h3.__html==p3.__html||h3.__html==u4.innerHTML)||(u4.innerHTML=h3.__html),t5.__k=[];else if(p3&&(u4.innerHTML=""),L(t5.type=="template"?u4.content:u4,g(v3)?v3:[v3],t5,i3,r3,x3=="foreignObject"?"http://www.w3.org/1999/xhtml":o4,e3,f4,e3?e3[0]:i3.__k&&$(i3,0),c3,a3),e3!=null)for(s3=e3.length;s3--;)b(e3[s3]);c3&&x3!="textarea"||(s3="value",x3=="progress"&&w3==null?u4.removeAttribute("value"):w3!=null&&(w3!==u4[s3]||x3=="progress"&&!w3||x3=="option"&&w3!=m4[s3])&&N(u4,s3,w3,m4[s3],o4),s3="checked",_3!=null&&_3!=u4[s3]&&N(u4,s3,_3,m4[s3],o4))}return u4}function J(n3,u4,t5){try{if(typeof n3=="function"){var i3=typeof n3.__u=="function";i3&&n3.__u(),i3&&u4==null||(n3.__u=n3(u4))}else n3.current=u4}catch(n4){l.__e(n4,t5)}}function K(n3,u4,t5){var i3,r3;if(l.unmount&&l.unmount(n3),(i3=n3.ref)&&(i3.current&&i3.current!=n3.__e||J(i3,null,u4)),(i3=n3.__c)!=null){if(i3.componentWillUnmount)try{i3.componentWillUnmount()}catch(n4){l.__e(n4,u4)}i3.base=i3.__P=i3.__n=null}if(i3=n3.__k)for(r3=0;r3<i3.length;r3++)i3[r3]&&K(i3[r3],u4,t5||typeof n3.type!="function");t5||b(n3.__e),n3.__c=n3.__=n3.__e=void 0}function Q(n3,l3,u4){return this.constructor(n3,u4)}function R(u4,t5,i3){var r3,o4,e3,f4;t5==document&&(t5=document.documentElement),l.__&&l.__(u4,t5),o4=(r3=typeof i3=="function")?null:i3&&i3.__k||t5.__k,e3=[],f4=[],q(t5,u4=(!r3&&i3||t5).__k=k(S,null,[u4]),o4||d,d,t5.namespaceURI,!r3&&i3?[i3]:o4?null:t5.firstChild?n.call(t5.childNodes):null,e3,!r3&&i3?i3:o4?o4.__e:t5.firstChild,r3,f4),D(e3,u4,f4),u4.props.children=null}function X(n3){function l3(n4){var u4,t5;return this.getChildContext||(u4=new Set,(t5={})[l3.__c]=this,this.getChildContext=function(){return t5},this.componentWillUnmount=function(){u4=null},this.shouldComponentUpdate=function(n5){this.props.value!=n5.value&&u4.forEach(function(n6){n6.__e=!0,A(n6)})},this.sub=function(n5){u4.add(n5);var l4=n5.componentWillUnmount;n5.componentWillUnmount=function(){u4&&u4.delete(n5),l4&&l4.call(n5)}}),n4.children}return l3.__c="__cC"+y++,l3.__=n3,l3.Provider=l3.__l=(l3.Consumer=function(n4,l4){return n4.children(l4)}).contextType=l3,l3}n=w.slice,l={__e:function(n3,l3,u4,t5){for(var i3,r3,o4;l3=l3.__;)if((i3=l3.__c)&&!i3.__)try{if((r3=i3.constructor)&&r3.getDerivedStateFromError!=null&&(i3.setState(r3.getDerivedStateFromError(n3)),o4=i3.__d),i3.componentDidCatch!=null&&(i3.componentDidCatch(n3,t5||{}),o4=i3.__d),o4)return i3.__E=i3}catch(l4){n3=l4}throw n3}},u=0,t=function(n3){return n3!=null&&n3.constructor===void 0},C.prototype.setState=function(n3,l3){var u4;u4=this.__s!=null&&this.__s!=this.state?this.__s:this.__s=m({},this.state),typeof n3=="function"&&(n3=n3(m({},u4),this.props)),n3&&m(u4,n3),n3!=null&&this.__v&&(l3&&this._sb.push(l3),A(this))},C.prototype.forceUpdate=function(n3){this.__v&&(this.__e=!0,n3&&this.__h.push(n3),A(this))},C.prototype.render=S,i=[],o=typeof Promise=="function"?Promise.prototype.then.bind(Promise.resolve()):setTimeout,e=function(n3,l3){return n3.__v.__b-l3.__v.__b},H.__r=0,f=Math.random().toString(8),c="__d"+f,a="__a"+f,s=/(PointerCapture)$|Capture$/i,h=0,p=V(!1),v=V(!0),y=0;var n2=function(t5,s3,r3,e3){var u4;s3[0]=0;for(var h3=1;h3<s3.length;h3++){var p3=s3[h3++],a3=s3[h3]?(s3[0]|=p3?1:2,r3[s3[h3++]]):s3[++h3];p3===3?e3[0]=a3:p3===4?e3[1]=Object.assign(e3[1]||{},a3):p3===5?(e3[1]=e3[1]||{})[s3[++h3]]=a3:p3===6?e3[1][s3[++h3]]+=a3+"":p3?(u4=t5.apply(a3,n2(t5,a3,r3,["",null])),e3.push(u4),a3[0]?s3[0]|=2:(s3[h3-2]=0,s3[h3]=u4)):e3.push(a3)}return e3},t2=new Map;function htm_module_default(s3){var r3=t2.get(this);return r3||(r3=new Map,t2.set(this,r3)),(r3=n2(this,r3.get(s3)||(r3.set(s3,r3=(function(n3){for(var t5,s4,r4=1,e3="",u4="",h3=[0],p3=function(n4){r4===1&&(n4||(e3=e3.replace(/^\s*\n\s*|\s*\n\s*$/g,"")))?h3.push(0,n4,e3):r4===3&&(n4||e3)?(h3.push(3,n4,e3),r4=2):r4===2&&e3==="..."&&n4?h3.push(4,n4,0):r4===2&&e3&&!n4?h3.push(5,0,!0,e3):r4>=5&&((e3||!n4&&r4===5)&&(h3.push(r4,0,e3,s4),r4=6),n4&&(h3.push(r4,n4,0,s4),r4=6)),e3=""},a3=0;a3<n3.length;a3++){a3&&(r4===1&&p3(),p3(a3));for(var l3=0;l3<n3[a3].length;l3++)t5=n3[a3][l3],r4===1?t5==="<"?(p3(),h3=[h3],r4=3):e3+=t5:r4===4?e3==="--"&&t5===">"?(r4=1,e3=""):e3=t5+e3[0]:u4?t5===u4?u4="":e3+=t5:t5==='"'||t5==="'"?u4=t5:t5===">"?(p3(),r4=1):r4&&(t5==="="?(r4=5,s4=e3,e3=""):t5==="/"&&(r4<5||n3[a3][l3+1]===">")?(p3(),r4===3&&(h3=h3[0]),r4=h3,(h3=h3[0]).push(2,0,r4),r4=0):t5===" "||t5==="	"||t5===`
`||t5==="\r"?(p3(),r4=2):e3+=t5),r4===3&&e3==="!--"&&(r4=4,h3=h3[0])}return p3(),h3})(s3)),r3),arguments,[])).length>1?r3:r3[0]}var m2=htm_module_default.bind(k);var t4,r2,u2,i2,o3=0,f2=[],c2=l,e2=c2.__b,a2=c2.__r,v2=c2.diffed,l2=c2.__c,m3=c2.unmount,p2=c2.__;function s2(n3,t5){c2.__h&&c2.__h(r2,n3,o3||t5),o3=0;var u4=r2.__H||(r2.__H={__:[],__h:[]});return n3>=u4.__.length&&u4.__.push({}),u4.__[n3]}function d2(n3){return o3=1,y2(D2,n3)}function y2(n3,u4,i3){var o4=s2(t4++,2);if(o4.t=n3,!o4.__c&&(o4.__=[i3?i3(u4):D2(void 0,u4),function(n4){var t5=o4.__N?o4.__N[0]:o4.__[0],r3=o4.t(t5,n4);t5!==r3&&(o4.__N=[r3,o4.__[1]],o4.__c.setState({}))}],o4.__c=r2,!r2.__f)){var f4=function(n4,t5,r3){if(!o4.__c.__H)return!0;var u5=!1,i4=o4.__c.props!==n4;if(o4.__c.__H.__.some(function(n5){if(n5.__N){u5=!0;var t6=n5.__[0];n5.__=n5.__N,n5.__N=void 0,t6!==n5.__[0]&&(i4=!0)}}),c3){var f5=c3.call(this,n4,t5,r3);return u5?f5||i4:f5}return!u5||i4};r2.__f=!0;var c3=r2.shouldComponentUpdate,e3=r2.componentWillUpdate;r2.componentWillUpdate=function(n4,t5,r3){if(this.__e){var u5=c3;c3=void 0,f4(n4,t5,r3),c3=u5}e3&&e3.call(this,n4,t5,r3)},r2.shouldComponentUpdate=f4}return o4.__N||o4.__}function h2(n3,u4){var i3=s2(t4++,3);!c2.__s&&C2(i3.__H,u4)&&(i3.__=n3,i3.u=u4,r2.__H.__h.push(i3))}function _2(n3,u4){var i3=s2(t4++,4);!c2.__s&&C2(i3.__H,u4)&&(i3.__=n3,i3.u=u4,r2.__h.push(i3))}function A2(n3){return o3=5,T2(function(){return{current:n3}},[])}function T2(n3,r3){var u4=s2(t4++,7);return C2(u4.__H,r3)&&(u4.__=n3(),u4.__H=r3,u4.__h=n3),u4.__}function x2(n3){var u4=r2.context[n3.__c],i3=s2(t4++,9);return i3.c=n3,u4?(i3.__==null&&(i3.__=!0,u4.sub(r2)),u4.props.value):n3.__}function j2(){for(var n3;n3=f2.shift();){var t5=n3.__H;if(n3.__P&&t5)try{t5.__h.some(z2),t5.__h.some(B2),t5.__h=[]}catch(r3){t5.__h=[],c2.__e(r3,n3.__v)}}}c2.__b=function(n3){r2=null,e2&&e2(n3)},c2.__=function(n3,t5){n3&&t5.__k&&t5.__k.__m&&(n3.__m=t5.__k.__m),p2&&p2(n3,t5)},c2.__r=function(n3){a2&&a2(n3),t4=0;var i3=(r2=n3.__c).__H;i3&&(u2===r2?(i3.__h=[],r2.__h=[],i3.__.some(function(n4){n4.__N&&(n4.__=n4.__N),n4.u=n4.__N=void 0})):(i3.__h.some(z2),i3.__h.some(B2),i3.__h=[],t4=0)),u2=r2},c2.diffed=function(n3){v2&&v2(n3);var t5=n3.__c;t5&&t5.__H&&(t5.__H.__h.length&&(f2.push(t5)!==1&&i2===c2.requestAnimationFrame||((i2=c2.requestAnimationFrame)||w2)(j2)),t5.__H.__.some(function(n4){n4.u&&(n4.__H=n4.u,n4.u=void 0)})),u2=r2=null},c2.__c=function(n3,t5){t5.some(function(n4){try{n4.__h.some(z2),n4.__h=n4.__h.filter(function(n5){return!n5.__||B2(n5)})}catch(r3){t5.some(function(n5){n5.__h&&(n5.__h=[])}),t5=[],c2.__e(r3,n4.__v)}}),l2&&l2(n3,t5)},c2.unmount=function(n3){m3&&m3(n3);var t5,r3=n3.__c;r3&&r3.__H&&(r3.__H.__.some(function(n4){try{z2(n4)}catch(n5){t5=n5}}),r3.__H=void 0,t5&&c2.__e(t5,r3.__v))};var k2=typeof requestAnimationFrame=="function";function w2(n3){var t5,r3=function(){clearTimeout(u4),k2&&cancelAnimationFrame(t5),setTimeout(n3)},u4=setTimeout(r3,35);k2&&(t5=requestAnimationFrame(r3))}function z2(n3){var t5=r2,u4=n3.__c;typeof u4=="function"&&(n3.__c=void 0,u4()),r2=t5}function B2(n3){var t5=r2;n3.__c=n3.__(),r2=t5}function C2(n3,t5){return!n3||n3.length!==t5.length||t5.some(function(t6,r3){return t6!==n3[r3]})}function D2(n3,t5){return typeof t5=="function"?t5(n3):t5}var STATES=[{calm:!0,word:"waiting",colour:"#9aa0a6",shape:"ring"},{calm:!0,word:"ready",colour:"#56B4E9",shape:"half"},{word:"running",colour:"#0072B2",shape:"play"},{word:"suspended",colour:"#E69F00",shape:"pause"},{calm:!0,word:"succeeded",colour:"#009E73",shape:"check"},{word:"failed",colour:"#D55E00",shape:"cross"},{calm:!0,word:"cancelled",colour:"#7a7a7a",shape:"dash"},{calm:!0,word:"skipped",colour:"#CC79A7",shape:"skip"},{word:"blocked",colour:"#8c510a",shape:"square"}],RUNNING=2,FAILED=5,THUMB=matchMedia("(pointer: coarse), (max-width: 700px)").matches?44:24,MARKS=[null,{sign:"+",word:"added",colour:"#009E73",dash:[]},{sign:"~",word:"changed",colour:"#E69F00",dash:[]},{sign:"?",word:"proposed",colour:"#CC79A7",dash:[5,3]},{sign:"\u2212",word:"would be removed",colour:"#D55E00",dash:[5,3]}],PROPOSED=3,FONT="system-ui,sans-serif",GLYPHS={ring:(c3,r3)=>c3.arc(0,0,r3,0,7),half:(c3,r3)=>{c3.arc(0,0,r3,0,7),c3.moveTo(0,-r3),c3.lineTo(0,r3)},play:(c3,r3)=>{c3.moveTo(-r3*.7,-r3),c3.lineTo(r3,0),c3.lineTo(-r3*.7,r3),c3.closePath()},pause:(c3,r3)=>{c3.moveTo(-r3*.5,-r3),c3.lineTo(-r3*.5,r3),c3.moveTo(r3*.5,-r3),c3.lineTo(r3*.5,r3)},check:(c3,r3)=>{c3.moveTo(-r3,0),c3.lineTo(-r3*.2,r3*.8),c3.lineTo(r3,-r3*.8)},cross:(c3,r3)=>{c3.moveTo(-r3,-r3),c3.lineTo(r3,r3),c3.moveTo(r3,-r3),c3.lineTo(-r3,r3)},dash:(c3,r3)=>{c3.moveTo(-r3,0),c3.lineTo(r3,0)},skip:(c3,r3)=>{c3.moveTo(-r3,-r3),c3.lineTo(0,0),c3.lineTo(-r3,r3),c3.moveTo(0,-r3),c3.lineTo(r3,0),c3.lineTo(0,r3)},square:(c3,r3)=>c3.rect(-r3*.8,-r3*.8,r3*1.6,r3*1.6)};function colours(dark){return dark?{dark,ink:"#e6e6e6",dim:"#bdbdbd",warn:"#f0c36d",box:"#1f1f1f",edge:"#8a8a8a",bands:["#ffffff05","#ffffff0d"]}:{dark,ink:"#202124",dim:"#5f6368",warn:"#7d4e00",box:"#ffffff",edge:"#a9adb2",bands:["#00000004","#0000000a"]}}function isDark(start){for(let at=start;at;at=at.parentNode||at.host){if(!(at instanceof Element))continue;let rgba=getComputedStyle(at).backgroundColor.match(/[\d.]+/g)?.map(Number);if(rgba&&(rgba.length<4||rgba[3]>0))return rgba[0]*.3+rgba[1]*.6+rgba[2]*.1<128}return document.body.matches(".vscode-dark, .vscode-high-contrast:not(.vscode-high-contrast-light)")}function element(tag,parent,properties={},css=""){let made=Object.assign(document.createElement(tag),properties);return made.style.cssText=css,parent.append(made),made}var COLUMN=200,ROW=52,WIDTH=152,HEIGHT=40,MARGIN=24,TOP=22,COLLAPSED_FROM=120,LEGIBLE=.5,FEWEST_ROWS=6,LANE=46,SECONDS_WIDE=1100,LEAST=22,Scene=class{constructor(){this.graph=null,this.seq=0,this.layout="waves",this.collapsed=new Set,this.items=[],this.at=[],this.bounds={w:1,h:1},this.room=null,this.rows=1/0,this.fresh=!0}get size(){return this.graph?this.graph.names.length:0}take(message){if(message.t==="labels")return this.label(message);if(message.t==="graph")return this.graph?.head.run!==message.head.run&&(this.collapsed.clear(),Object.assign(this,{rows:1/0,fresh:!0}),message.names.length>=COLLAPSED_FROM&&message.groups.forEach(label=>this.collapsed.add(label))),this.graph=message,this.labels=new Map,this.stale=new Set,this.seq=message.seq,this.number=new Map(message.names.map((name,n3)=>[name,n3])),this.place(),"all";if(!this.graph||message.seq!==this.seq+1)return null;this.seq=message.seq,this.graph.head=message.head;for(let[n3,code,began,seconds]of message.nodes)this.graph.codes[n3]=code,this.graph.began[n3]=began,this.graph.seconds[n3]=seconds;return message.nodes.map(([n3])=>n3)}label({labels,stale=[]}){let before=this.stale,known2=names=>names.map(name=>this.number?.get(name)).filter(n3=>n3!==void 0);this.stale=new Set(known2(stale));let changed=[...this.stale].filter(n3=>!before.has(n3)).concat([...before].filter(n3=>!this.stale.has(n3)));for(let[name,text2]of Object.entries(labels)){let n3=this.number?.get(name);n3!==void 0&&(this.labels.set(n3,text2),changed.push(n3))}return changed}groupOf(n3){let g2=this.graph.member[n3];return g2<0?null:this.graph.groups[g2]}toggle(label){this.collapsed.delete(label)||this.collapsed.add(label),this.place()}toggleAll(){this.collapsed.size?this.collapsed.clear():this.graph.groups.forEach(label=>this.collapsed.add(label)),this.place()}place(now2=Date.now()/1e3){if(!this.graph)return;this.layout==="time"?this.placeInTime(now2):this.placeInWaves();let w3=WIDTH,h3=HEIGHT;for(let item of this.items)w3=Math.max(w3,item.x+item.w),h3=Math.max(h3,item.y+HEIGHT);this.bounds={w:w3+MARGIN,h:h3+MARGIN}}placeInWaves(){let g2=this.graph,groups=new Map;this.items=[],this.at=new Array(this.size);for(let n3=0;n3<this.size;n3++){let label=this.groupOf(n3),item=label!==null&&this.collapsed.has(label)?groups.get(label):null;if(!item){let grouped=label!==null&&this.collapsed.has(label);item={key:grouped?"group "+label:g2.names[n3],column:g2.columns[n3],row:g2.rows[n3],w:WIDTH},grouped?groups.set(label,Object.assign(item,{group:label,nodes:[]})):item.node=n3,this.items.push(item)}item.nodes&&(item.nodes.push(n3),item.row=Math.min(item.row,g2.rows[n3])),this.at[n3]=item}groups.size&&this.closeGaps();let zoom=this.fold();if(this.fresh&&this.room&&(this.fresh=!1,zoom<LEGIBLE&&!groups.size&&g2.groups.length))return this.toggleAll();for(let item of this.items)item.x=MARGIN+item.column*COLUMN,item.y=TOP+MARGIN+item.row*ROW}closeGaps(){let columns=new Map;for(let item of this.items)columns.has(item.column)||columns.set(item.column,[]),columns.get(item.column).push(item);let most=0;for(let items of columns.values())most=Math.max(most,items.length);for(let items of columns.values()){let middle=Math.floor((most-items.length)/2);items.sort((a3,b2)=>a3.row-b2.row).forEach((item,row)=>{item.row=row+middle})}}fold(){if(!this.room)return 1;let waves=new Map;for(let{column,row}of this.items){let[first,rows]=waves.get(column)??[row,0],start=Math.min(first,row);waves.set(column,[start,Math.max(first+rows,row+1)-start])}let tallest=Math.max(1,...[...waves.values()].map(([,rows])=>rows)),columns=rows=>[...waves.values()].reduce((sum,[,wave])=>sum+Math.ceil(wave/rows),0),zoom=rows=>Math.min(1,this.room.width/(columns(rows)*COLUMN),this.room.height/(TOP+2*MARGIN+Math.min(rows,tallest)*ROW)),best=tallest;for(let rows=tallest;rows>=FEWEST_ROWS;rows=Math.floor(rows*.9))zoom(rows)>zoom(best)*1.2&&(best=rows);zoom(this.rows)*1.2<zoom(best)&&(this.rows=best);let found=zoom(this.rows);if(this.rows>=tallest)return found;let starts=new Map,next=0;for(let column of[...waves.keys()].sort((a3,b2)=>a3-b2))starts.set(column,next),next+=Math.ceil(waves.get(column)[1]/this.rows);for(let item of this.items){let[first,rows]=waves.get(item.column),at=item.row-first,short2=Math.max(0,Math.floor((this.rows-rows)/2));item.column=starts.get(item.column)+Math.floor(at/this.rows),item.row=at%this.rows+short2}return found}placeInTime(now2){let g2=this.graph,begun=[],rest=[];for(let n3=0;n3<this.size;n3++)(g2.began[n3]>0?begun:rest).push(n3);let end=n3=>g2.codes[n3]===2?Math.max(now2,g2.began[n3]):g2.began[n3]+g2.seconds[n3];begun.sort((a3,b2)=>g2.began[a3]-g2.began[b2]||a3-b2);let first=begun.length?g2.began[begun[0]]:0,last=begun.reduce((most,n3)=>Math.max(most,end(n3)),first+.01);this.scale={first,last,wide:SECONDS_WIDE};let per=SECONDS_WIDE/(last-first),lanes=[];this.items=[],this.at=new Array(this.size);let put=(n3,x3,lane,w3)=>{this.at[n3]={key:g2.names[n3],node:n3,x:x3,y:TOP+MARGIN+lane*LANE,w:w3},this.items.push(this.at[n3])};for(let n3 of begun){let x3=MARGIN+(g2.began[n3]-first)*per,w3=Math.max(LEAST,(end(n3)-g2.began[n3])*per),lane=lanes.findIndex(edge=>edge<=x3);lane<0&&(lane=lanes.push(0)-1),lanes[lane]=x3+w3+3,put(n3,x3,lane,w3)}rest.sort((a3,b2)=>g2.columns[a3]-g2.columns[b2]||g2.rows[a3]-g2.rows[b2]),rest.forEach((n3,k3)=>put(n3,MARGIN+SECONDS_WIDE+50,k3,WIDTH))}counts(nodes){let found=new Array(STATES.length).fill(0),{codes,marks}=this.graph,count=n3=>{marks[n3]!==PROPOSED&&found[codes[n3]]++};return nodes?nodes.forEach(count):codes.forEach((_3,n3)=>count(n3)),found}near(n3,forward){let found=[],edges=this.graph.edges;for(let k3=0;k3<edges.length;k3+=2)edges[k3+(forward?0:1)]===n3&&found.push(edges[k3+(forward?1:0)]);return found}find(text2){let words=text2.trim().toLowerCase();if(!words||!this.graph)return null;let tests=words.replace(/^\+|\+$/g,"").split(/\s+/).map(word=>this.test(word)),found=new Set;return this.graph.names.forEach((_3,k3)=>{tests.every(test=>test(k3))&&found.add(k3)}),words.startsWith("+")&&this.spread(found,!1),words.endsWith("+")&&this.spread(found,!0),found}test(word){let g2=this.graph,state=STATES.findIndex(s3=>s3.word===word.replace(/^state:/,""));if(state>=0)return k3=>g2.codes[k3]===state;if(word==="state:stale")return k3=>this.stale.has(k3);let[,name,sign,number]=word.match(/^([\w.]+)([<>=])(-?[\d.]+(?:e-?\d+)?)$/)||[];if(!sign)return k3=>g2.names[k3].toLowerCase().includes(word)||(g2.notes?.[k3]??"").toLowerCase().includes(word);let value=name==="seconds"?k3=>g2.seconds[k3]:k3=>parseFloat((this.labels.get(k3)??"").replaceAll(",",""));return k3=>sign===">"?value(k3)>number:sign==="<"?value(k3)<number:value(k3)===Number(number)}spread(found,forward){let next=new Map,edges=this.graph.edges;for(let k3=0;k3<edges.length;k3+=2){let[from,to]=forward?[edges[k3],edges[k3+1]]:[edges[k3+1],edges[k3]];next.set(from,[...next.get(from)||[],to])}let todo=[...found];for(;todo.length;)for(let n3 of next.get(todo.pop())||[])found.has(n3)||(found.add(n3),todo.push(n3))}itemAt(x3,y3){return this.items.find(i3=>x3>=i3.x&&x3<=i3.x+i3.w&&y3>=i3.y&&y3<=i3.y+HEIGHT)||null}words(n3){let g2=this.graph,mark=MARK_WORDS[g2.marks[n3]];return`${g2.names[n3]}: ${STATES[g2.codes[n3]].word}${mark?", "+mark:""}${this.stale.has(n3)?", stale":""}, wave ${g2.columns[n3]+1}`}},MARK_WORDS=["","added","changed","proposed","would be removed"];var SMALL=.35;function paintGround(c3,scene,colours2,area){scene.layout==="time"&&paintSeconds(c3,scene,colours2,area)}var ROUND=[1,2,5,10,20,30,60,120,300,600,1200,1800,3600,7200,10800,21600,43200];function timeMarks(span,most){let least=span/most,[unit,name]=least<.1?[.001,"ms"]:least<30?[1,"s"]:least<1800?[60,"min"]:least<43200?[3600,"h"]:[86400,"days"],power=10**Math.floor(Math.log10(least/unit)),step=least>=1&&ROUND.find(each=>each>=least)||unit*power*[1,2,5,10].find(f4=>f4*power*unit>=least);return Array.from({length:Math.floor(span/step)+1},(_3,k3)=>[k3*step,`${Number((k3*step/unit).toFixed(1))} ${name}`])}function paintSeconds(c3,scene,colours2,area){let{first,last,wide}=scene.scale,span=last-first;c3.font=`11px ${FONT}`;for(let[at,words]of timeMarks(span,8)){let x3=MARGIN+at/span*wide;c3.fillStyle=colours2.bands[1],c3.fillRect(x3,area.y,1,area.h),c3.fillStyle=colours2.dim,c3.fillText(words,x3+2,16)}c3.fillText("not started",MARGIN+wide+50,16)}function paintEdges(c3,scene,colours2,chosen){let g2=scene.graph,solid=g2.edges.length/2-g2.dashed,drawn4=new Set;c3.strokeStyle=colours2.edge,c3.lineWidth=1,c3.setLineDash([]),c3.beginPath();for(let k3=0;k3<g2.edges.length/2;k3++){k3===solid&&(c3.stroke(),c3.beginPath(),c3.setLineDash([5,3]),c3.strokeStyle=MARKS[3].colour);let a3=scene.at[g2.edges[2*k3]],b2=scene.at[g2.edges[2*k3+1]];if(a3!==b2){if(scene.collapsed.size){let key=a3.key+`
`+b2.key;if(drawn4.has(key))continue;drawn4.add(key)}curve(c3,a3,b2)}}if(c3.stroke(),c3.setLineDash([]),!!chosen){c3.strokeStyle=colours2.ink,c3.lineWidth=2,c3.beginPath();for(let k3=0;k3<g2.edges.length;k3+=2){let a3=scene.at[g2.edges[k3]],b2=scene.at[g2.edges[k3+1]];(a3===chosen||b2===chosen)&&a3!==b2&&curve(c3,a3,b2)}c3.stroke()}}function curve(c3,a3,b2){let x1=a3.x+a3.w,y1=a3.y+HEIGHT/2,y22=b2.y+HEIGHT/2;if(c3.moveTo(x1,y1),a3.column===void 0||b2.column-a3.column<2)return bend(c3,x1,y1,b2.x,y22);let lane=y1+(y22>=y1?1:-1)*ROW/2,from=x1+COLUMN-WIDTH,to=b2.x-(COLUMN-WIDTH);return bend(c3,x1,y1,from,lane),c3.lineTo(to,lane),bend(c3,to,lane,b2.x,y22)}function bend(c3,x1,y1,x22,y22){let middle=Math.max(12,Math.abs(x22-x1)/2);c3.bezierCurveTo(x1+middle,y1,x22-middle,y22,x22,y22)}function paintItem(c3,scene,item,colours2,small,chosen,faint){faint&&(c3.globalAlpha=.25),item.nodes?paintGroup(c3,scene,item,colours2,small,chosen):paintNode(c3,scene,item,colours2,small,chosen),faint&&(c3.globalAlpha=1)}function paintNode(c3,scene,item,colours2,small,chosen){let g2=scene.graph,n3=item.node,state=STATES[g2.codes[n3]],mark=MARKS[g2.marks[n3]];if(small){c3.fillStyle=mark&&mark.dash.length?mark.colour:state.colour,c3.fillRect(item.x,item.y,item.w,HEIGHT),chosen&&frame(c3,item,colours2);return}let dashed=!!mark?.dash.length;box(c3,item,colours2,state.calm&&!dashed?"":dashed?mark.colour:state.colour,mark?mark.colour:state.colour,mark?1.5:1,mark?mark.dash:[]),chosen&&frame(c3,item,colours2),c3.save(),c3.translate(item.x+13,item.y+14),c3.beginPath(),c3.strokeStyle=c3.fillStyle=colours2.dark?"#ffffff":state.colour,c3.lineWidth=2,GLYPHS[state.shape](c3,5),state.shape==="play"||state.shape==="square"?c3.fill():c3.stroke(),c3.restore();let told=scene.labels.get(n3)??"",label=g2.codes[n3]===FAILED?"":told,wide=label&&label.length*7.5+6;label&&(c3.font=`600 13px ${FONT}`,c3.fillStyle=colours2.ink,c3.fillText(label,item.x+item.w-7-c3.measureText(label).width,item.y+18)),text(c3,(mark?mark.sign+" ":"")+g2.names[n3],{...item,w:item.w-wide},colours2);let below=g2.codes[n3]===FAILED&&told||scene.stale.has(n3)&&STALE||g2.notes?.[n3]||(g2.seconds[n3]?`${g2.seconds[n3]<10?g2.seconds[n3].toFixed(1):Math.round(g2.seconds[n3])} s`:state.word);secondLine(c3,below,item,colours2)}function cut(c3,words,room){if(words.length*10<room)return words;let wide=c3.measureText(words).width;return wide<=room?words:words.slice(0,Math.max(1,Math.floor(words.length*room/wide)-1))+"\u2026"}var STALE="\u21BB stale";function secondLine(c3,words,item,colours2){c3.font=`${words===STALE?"600 ":""}11px ${FONT}`,c3.fillStyle=words===STALE?colours2.warn:colours2.dim,c3.fillText(cut(c3,words,item.w-32),item.x+26,item.y+32)}function paintGroup(c3,scene,item,colours2,small,chosen){let counts=scene.counts(item.nodes),whole=item.nodes.length,failed=counts[FAILED],colour=failed?STATES[FAILED].colour:colours2.dim;box(c3,{...item,x:item.x+4,y:item.y+4},colours2,"","#9aa0a6",1,[]),box(c3,item,colours2,failed?colour:"",failed?colour:"#9aa0a6",1,[]);let x3=item.x+8;counts.forEach((count,code)=>{let w3=count/whole*(item.w-16);c3.fillStyle=STATES[code].colour,count&&c3.fillRect(x3,item.y+HEIGHT-5,Math.max(2,w3),3),x3+=w3}),chosen&&frame(c3,item,colours2),!small&&(text(c3,`${item.group} \xD7 ${whole}`,item,colours2,8),secondLine(c3,inWords(scene,item,counts),{...item,x:item.x-18,w:item.w+18},colours2))}function inWords(scene,item,counts){if(counts[FAILED]){let first=item.nodes.find(n3=>scene.graph.codes[n3]===FAILED);return`\u2715 ${counts[FAILED]} failed: ${scene.graph.names[first]}`}let proposed=item.nodes.filter(n3=>scene.graph.marks[n3]===PROPOSED).length,present=[...STATES.map((state,code)=>[counts[code],state.word]),[proposed,"proposed"]].filter(([count])=>count);return present.length===1?`all ${present[0][1]}`:present.map(([count,word])=>`${count} ${word}`).join(", ")}function box(c3,item,colours2,fill,stroke,width,dash){c3.beginPath(),c3.roundRect(item.x,item.y,item.w,HEIGHT,5),c3.fillStyle=colours2.box,c3.fill(),fill&&(c3.fillStyle=fill+(colours2.dark?"44":"18"),c3.fill()),c3.strokeStyle=stroke,c3.lineWidth=width,c3.setLineDash(dash),c3.stroke(),c3.setLineDash([])}function frame(c3,item,colours2){c3.strokeStyle=colours2.dark?"#8ab4f8":"#0b57d0",c3.lineWidth=2,c3.beginPath(),c3.roundRect(item.x-3,item.y-3,item.w+6,HEIGHT+6,8),c3.stroke()}function text(c3,words,item,colours2,left=26,down=18){item.w-left<18||(c3.fillStyle=colours2.ink,c3.font=`13px ${FONT}`,c3.fillText(cut(c3,words,item.w-left-4),item.x+left,item.y+down))}function paintAll(c3,scene,colours2,chosen,area){paintGround(c3,scene,colours2,area),paintEdges(c3,scene,colours2,chosen);for(let item of scene.items)paintItem(c3,scene,item,colours2,!1,item===chosen,!1)}var escaped=text2=>String(text2).replace(/[&<>"]/g,c3=>({"&":"&amp;","<":"&lt;",">":"&gt;",'"':"&quot;"})[c3]),rounded=number=>Math.round(number*100)/100,SvgContext=class{constructor(){Object.assign(this,{parts:[],path:"",dash:[],fillStyle:"#000",strokeStyle:"#000",lineWidth:1,font:"",globalAlpha:1}),this.open=[]}beginPath(){this.path=""}closePath(){this.path+="Z"}moveTo(x3,y3){this.path+=`M${rounded(x3)} ${rounded(y3)}`}lineTo(x3,y3){this.path+=`L${rounded(x3)} ${rounded(y3)}`}bezierCurveTo(...p3){this.path+="C"+p3.map(rounded).join(" ")}rect(x3,y3,w3,h3){this.path+=`M${rounded(x3)} ${rounded(y3)}h${rounded(w3)}v${rounded(h3)}h${rounded(-w3)}Z`}roundRect(x3,y3,w3,h3,r3){let a3=(dx,dy)=>`a${r3} ${r3} 0 0 1 ${dx} ${dy}`;this.path+=`M${rounded(x3+r3)} ${rounded(y3)}h${rounded(w3-2*r3)}${a3(r3,r3)}v${h3-2*r3}${a3(-r3,r3)}h${rounded(2*r3-w3)}${a3(-r3,-r3)}v${2*r3-h3}${a3(r3,-r3)}Z`}arc(x3,y3,r3){this.path+=`M${x3+r3} ${y3}A${r3} ${r3} 0 1 1 ${x3-r3} ${y3}A${r3} ${r3} 0 1 1 ${x3+r3} ${y3}`}fill(){this.parts.push(`<path d="${this.path}" fill="${this.fillStyle}"/>`)}stroke(){let dash=this.dash.length?` stroke-dasharray="${this.dash.join(" ")}"`:"";this.path&&this.parts.push(`<path d="${this.path}" fill="none" stroke="${this.strokeStyle}" stroke-width="${this.lineWidth}"${dash}/>`)}fillRect(x3,y3,w3,h3){this.parts.push(`<rect x="${rounded(x3)}" y="${rounded(y3)}" width="${rounded(w3)}" height="${rounded(h3)}" fill="${this.fillStyle}"/>`)}strokeRect(x3,y3,w3,h3){this.parts.push(`<rect x="${rounded(x3)}" y="${rounded(y3)}" width="${rounded(w3)}" height="${rounded(h3)}" fill="none" stroke="${this.strokeStyle}" stroke-width="${this.lineWidth}"/>`)}fillText(words,x3,y3){this.parts.push(`<text x="${rounded(x3)}" y="${rounded(y3)}" font-size="${parseInt(this.font)}" fill="${this.fillStyle}">${escaped(words)}</text>`)}measureText(words){return{width:words.length*parseInt(this.font.match(/\d+px/))*.55}}setLineDash(dash){this.dash=dash}save(){this.open.push(0)}translate(x3,y3){this.open[this.open.length-1]++,this.parts.push(`<g transform="translate(${rounded(x3)} ${rounded(y3)})">`)}restore(){for(let n3=this.open.pop();n3;n3--)this.parts.push("</g>")}};function toSvg(scene,dark){let context=new SvgContext,{w:w3,h:h3}=scene.bounds,palette=colours(dark);return paintAll(context,scene,palette,null,{y:0,h:h3}),`<svg xmlns="http://www.w3.org/2000/svg" width="${w3}" height="${h3}" viewBox="0 0 ${w3} ${h3}" font-family="${FONT}"><title>${escaped(`run ${scene.graph.head.run}, v${scene.graph.head.version}`)}</title><rect width="${w3}" height="${h3}" fill="${palette.box}"/>${context.parts.join("")}</svg>`}var MOST_PIXELS=12e3;function toPng(scene,dark){let{w:w3,h:h3}=scene.bounds,scale2=Math.min(2,MOST_PIXELS/w3,MOST_PIXELS/h3),palette=colours(dark),canvas=Object.assign(document.createElement("canvas"),{width:Math.ceil(w3*scale2),height:Math.ceil(h3*scale2)}),c3=canvas.getContext("2d");return c3.scale(scale2,scale2),c3.fillStyle=palette.box,c3.fillRect(0,0,w3,h3),paintAll(c3,scene,palette,null,{y:0,h:h3}),new Promise(done=>canvas.toBlob(done,"image/png"))}function download(blob,name){let url=URL.createObjectURL(blob);Object.assign(document.createElement("a"),{href:url,download:name}).click(),setTimeout(()=>URL.revokeObjectURL(url),1e4)}var MOST_ROWS=500,TABLE_EVERY=500,BUTTON=`font:12px system-ui,sans-serif;padding:2px 8px;border:1px solid #8886;border-radius:5px;background:transparent;color:inherit;cursor:pointer;min-width:${THUMB}px;min-height:${THUMB}px`,Controls=class{constructor(parent,scene,acts){Object.assign(this,{scene,acts,screen:null,legendText:"",tableFilled:-1/0,tableTimer:0}),this.bar=element("div",parent,{},"display:flex;flex-wrap:wrap;gap:4px 6px;padding:2px 0 4px;align-items:center"),this.bar.setAttribute("role","toolbar"),this.bar.setAttribute("aria-label","Graph");let button=(text2,title,pressed2)=>{let made=element("button",this.bar,{type:"button",textContent:text2,title},BUTTON);return made.addEventListener("click",()=>pressed2(made)),made};this.time=button("Time","Place nodes by start time or by wave (t)",()=>acts.layout()),this.follow=button("Follow","Keep running nodes in view (f)",()=>acts.follow()),this.groups=button("Groups","Collapse or expand all groups (g: the group of the selected node)",()=>acts.groups()),this.tableButton=button("Table","Show the nodes as a table",()=>this.showTable());for(let each of[this.time,this.follow,this.groups,this.tableButton])each.setAttribute("aria-pressed","false");this.search=element("input",this.bar,{type:"search",placeholder:"name, state:failed, score>0.9",title:"Part of a name, a state, or a comparison; +name includes all upstream nodes, name+ all downstream nodes"},"font:12px system-ui,sans-serif;padding:2px 6px;flex:1 1 8em;max-width:17em;min-width:0;margin-left:auto;box-sizing:border-box;min-height:"+THUMB+"px;border:1px solid #8889;border-radius:5px;background:transparent;color:inherit"),this.search.setAttribute("aria-label","Search nodes"),this.search.addEventListener("input",()=>acts.search(this.search.value)),this.search.addEventListener("keydown",event=>{event.key==="Enter"?acts.next():event.key==="Escape"&&(this.search.value="",acts.search(""),this.screen.canvas.focus()),event.stopPropagation()}),this.hits=element("span",this.bar,{},"opacity:.8;font-size:12px"),this.hits.setAttribute("role","status");let extra=[this.follow,button("\u2212","Smaller (-)",()=>acts.zoom(1/1.5)),button("+","Larger (+)",()=>acts.zoom(1.5))];extra[1].setAttribute("aria-label","Zoom out"),extra[2].setAttribute("aria-label","Zoom in"),button("Fit","Show the whole graph (0)",()=>acts.fit());let name=()=>`${scene.graph.head.run}-v${scene.graph.head.version}`;extra.push(button("SVG","Save the whole graph as SVG",()=>scene.graph&&download(new Blob([toSvg(scene,this.screen.dark)],{type:"image/svg+xml"}),name()+".svg"))),extra.push(button("PNG","Save the whole graph as PNG",async()=>scene.graph&&download(await toPng(scene,this.screen.dark),name()+".png")));for(let each of extra)each.className="extra"}below(parent){this.legend=element("div",parent,{},"display:flex;flex-wrap:wrap;gap:4px 14px;padding:4px 2px;font-size:12px"),this.table=element("div",parent,{hidden:!0,tabIndex:0},"max-height:420px;overflow:auto;font-size:13px"),this.table.setAttribute("role","region"),this.table.setAttribute("aria-label","Nodes as a table")}press(button,on){button.setAttribute("aria-pressed",String(on)),button.style.background=on?"#0072b233":"transparent"}refresh(){let{scene,screen}=this,counts=scene.counts(),marks=MARKS.filter((mark,k3)=>mark&&scene.graph.marks.includes(k3)),text2=counts.join()+marks.map(mark=>mark.word).join()+screen.palette.ink;if(text2!==this.legendText){this.legendText=text2,this.legend.parentElement.style.color=screen.palette.ink,this.legend.replaceChildren(),STATES.forEach((state,code)=>{counts[code]&&this.swatch(state.colour,`${state.word} ${counts[code]}`,"solid")});for(let mark of marks)this.swatch(mark.colour,`${mark.sign} ${mark.word}`,mark.dash.length?"dashed":"solid")}if(this.groups.hidden=!scene.graph.groups.length||scene.layout==="time",this.table.hidden||this.tableTimer)return;let wait=this.tableFilled+TABLE_EVERY-performance.now();wait<=0?this.fillTable():this.tableTimer=setTimeout(()=>{this.tableTimer=0,this.table.hidden||this.fillTable()},wait)}swatch(colour,text2,line){let item=element("span",this.legend);element("span",item,{},`display:inline-block;width:10px;height:10px;margin-right:5px;border:2px ${line} ${colour};border-radius:3px;background:${colour}44`),item.append(text2)}showTable(){this.table.hidden=!this.table.hidden,this.press(this.tableButton,!this.table.hidden),!this.table.hidden&&this.scene.graph&&this.fillTable()}fillTable(){this.tableFilled=performance.now();let{scene,screen}=this,g2=scene.graph,all=g2.names.map((_3,n3)=>n3).filter(n3=>!screen.found||screen.found.has(n3));all.sort((a3,b2)=>g2.columns[a3]-g2.columns[b2]||(g2.names[a3]<g2.names[b2]?-1:1));let focused=this.table.getRootNode().activeElement?.dataset?.node,table=document.createElement("table");table.style.cssText="border-collapse:collapse;text-align:left";let head=table.createTHead().insertRow();for(let word of["node","state","wave","in this version","seconds","after"])element("th",head,{scope:"col",textContent:word},"padding:2px 14px 2px 0;position:sticky;top:0;background:"+screen.palette.box);let body=table.createTBody();for(let n3 of all.slice(0,MOST_ROWS)){let row=body.insertRow(),first=row.insertCell(),link=element("button",first,{type:"button",textContent:g2.names[n3]},BUTTON+";border:none;padding:1px 0;text-decoration:underline");link.dataset.node=n3,link.addEventListener("click",()=>this.acts.select(n3));let words=[STATES[g2.codes[n3]].word,g2.columns[n3]+1,MARKS[g2.marks[n3]]?.word??"",g2.seconds[n3]?g2.seconds[n3].toFixed(2):"",scene.near(n3,!1).map(m4=>g2.names[m4]).slice(0,5).join(", ")];for(let word of words)Object.assign(row.insertCell(),{textContent:word}).style.padding="1px 14px 1px 0"}let more=all.length-MOST_ROWS;this.table.replaceChildren(table,...more>0?[`\u2026 and ${more} more; use the search to find them`]:[]),focused!==void 0&&this.table.querySelector(`[data-node="${focused}"]`)?.focus()}};var MAP_WIDE=170,MAP_HIGH=100,THEME_EVERY=500,LEAST_ZOOM=.04,MOST_ZOOM=3,Screen=class{constructor(parent,scene,theme){this.scene=scene,this.theme=theme,this.view={x:0,y:0,zoom:1},this.moved=!1,this.chosen=null,this.found=null,this.dirty=new Set,this.whole=!0,this.due=0,this.themeChecked=-1/0,this.stats={frames:0,changed:0,deltas:0,first:0,nodes:0,seq:0,drawn:[]},this.fills=theme?.fills??!1,this.box=element("div",parent,{},"position:relative;width:100%;"+(this.fills?"flex:1;min-height:0":"height:150px"));let layer="position:absolute;left:0;top:0;width:100%;height:100%;";this.ground=document.createElement("canvas"),this.canvas=element("canvas",this.box,{tabIndex:0},layer+"outline-offset:-2px;touch-action:pan-y"),this.map=element("canvas",this.box,{},`position:absolute;right:6px;bottom:6px;width:${MAP_WIDE}px;height:${MAP_HIGH}px;border:1px solid #8888;cursor:pointer;touch-action:none`),this.map.setAttribute("aria-hidden","true"),this.map.remove(),this.mapped=0,this.resized=new ResizeObserver(()=>this.measure()),this.resized.observe(this.box),this.map.addEventListener("pointerdown",event=>this.onMap(event)),this.map.addEventListener("pointermove",event=>{event.buttons&&this.onMap(event)})}measure(){this.fills&&(this.scene.room={width:this.box.clientWidth,height:this.box.clientHeight},this.scene.place()),this.moved||this.fit(),this.all()}stop(){this.resized.disconnect(),cancelAnimationFrame(this.due)}get dark(){if(this.theme==="dark"||this.theme==="light")return this.theme==="dark";let now2=performance.now();return now2-this.themeChecked>THEME_EVERY&&(this.themeChecked=now2,this.isDark=isDark(this.box)),this.isDark}grow(fresh){if(this.fills)return;let wanted=Math.max(150,Math.min(560,this.scene.bounds.h+MARGIN));(fresh||wanted>this.box.clientHeight)&&(this.box.style.height=`${wanted}px`)}fit(){let size=this.box.getBoundingClientRect(),{w:w3,h:h3}=this.scene.bounds,most=this.fills?1.2:1,zoom=Math.max(LEAST_ZOOM,Math.min(most,(size.width||800)/w3,(size.height||420)/h3)),middle=(room,part)=>this.fills?Math.max(0,(room-part*zoom)/2):0;Object.assign(this.view,{x:middle(size.width,w3),y:middle(size.height,h3),zoom})}zoomAt(factor,x3,y3){let v3=this.view,zoom=Math.max(LEAST_ZOOM,Math.min(MOST_ZOOM,v3.zoom*factor));v3.x=x3-(x3-v3.x)*zoom/v3.zoom,v3.y=y3-(y3-v3.y)*zoom/v3.zoom,v3.zoom=zoom,this.moved=!0,this.all()}pan(dx,dy){this.view.x+=dx,this.view.y+=dy,this.moved=!0,this.all()}reveal(item,zoom=0,centre=!1){let size=this.box.getBoundingClientRect(),v3=this.view;v3.zoom<zoom&&(v3.zoom=zoom,centre=!0);let x3=item.x*v3.zoom+v3.x,y3=item.y*v3.zoom+v3.y,w3=item.w*v3.zoom,h3=HEIGHT*v3.zoom;!centre&&x3>=0&&y3>=0&&x3+w3<=size.width&&y3+h3<=size.height||(v3.x=size.width/2-(item.x+item.w/2)*v3.zoom,v3.y=size.height/2-(item.y+HEIGHT/2)*v3.zoom,this.moved=!0,this.all())}toScene(event){let size=this.canvas.getBoundingClientRect(),v3=this.view;return[(event.clientX-size.left-v3.x)/v3.zoom,(event.clientY-size.top-v3.y)/v3.zoom]}all(){this.whole=!0,this.draw()}touch(nodes){for(let n3 of nodes)this.dirty.add(this.scene.at[n3]);this.draw()}draw(){this.due||(this.due=requestAnimationFrame(()=>{this.due=0,this.paint()}))}paint(){let scene=this.scene;if(!scene.graph||!this.canvas.isConnected)return;let size=this.box.getBoundingClientRect(),ratio=devicePixelRatio||1;if(!size.width)return;for(let canvas of[this.canvas,this.ground]){let[w3,h3]=[Math.round(size.width*ratio),Math.round(size.height*ratio)];(canvas.width!==w3||canvas.height!==h3)&&(Object.assign(canvas,{width:w3,height:h3}),this.whole=!0)}let palette=colours(this.dark),v3=this.view;this.palette?.dark!==palette.dark&&(this.whole=!0),this.palette=palette;let place=c4=>c4.setTransform(ratio*v3.zoom,0,0,ratio*v3.zoom,ratio*v3.x,ratio*v3.y),c3=this.canvas.getContext("2d"),small=v3.zoom<SMALL;if(this.whole){let g2=this.ground.getContext("2d");for(let each of[g2,c3])each.setTransform(1,0,0,1,0,0),each.clearRect(0,0,this.canvas.width,this.canvas.height);place(g2),paintGround(g2,scene,palette,{y:-v3.y/v3.zoom,h:size.height/v3.zoom}),paintEdges(g2,scene,palette,this.chosen),c3.drawImage(this.ground,0,0),place(c3);for(let item of scene.items)this.item(c3,item,size,small)}else{place(c3);for(let item of this.dirty)this.erase(c3,item,ratio),this.item(c3,item,size,small)}let stats=this.stats;stats.frames+=1,this.dirty.size&&(stats.changed+=1),stats.first||=performance.now(),stats.nodes=scene.size,this.dirty.clear(),this.whole=!1,this.paintMap(size,palette),this.painted?.()}erase(c3,item,ratio){let v3=this.view,scale2=ratio*v3.zoom,edge=5,x3=(item.x-edge)*scale2+ratio*v3.x,y3=(item.y-edge)*scale2+ratio*v3.y,at=[Math.floor(x3),Math.floor(y3),Math.ceil((item.w+2*edge)*scale2)+1,Math.ceil((HEIGHT+2*edge)*scale2)+1];c3.save(),c3.setTransform(1,0,0,1,0,0),c3.clearRect(...at),c3.drawImage(this.ground,...at,...at),c3.restore()}item(c3,item,size,small){let v3=this.view,x3=item.x*v3.zoom+v3.x,y3=item.y*v3.zoom+v3.y;if(x3>size.width||y3>size.height||x3+item.w*v3.zoom<0||y3+HEIGHT*v3.zoom<0)return;let faint=this.found!==null&&!(item.nodes||[item.node]).some(n3=>this.found.has(n3));paintItem(c3,this.scene,item,this.palette,small,item===this.chosen,faint)}mapScale(){return Math.min(MAP_WIDE/this.scene.bounds.w,MAP_HIGH/this.scene.bounds.h)}paintMap(size,palette){let v3=this.view,{w:w3,h:h3}=this.scene.bounds,fits=v3.x>=-1&&v3.y>=-1&&w3*v3.zoom+v3.x<=size.width+2&&h3*v3.zoom+v3.y<=size.height+2;fits===this.map.isConnected&&(fits?this.map.remove():this.box.append(this.map));let now2=performance.now();if(fits||now2-this.mapped<100)return;this.mapped=now2;let c3=this.map.getContext("2d"),k3=this.mapScale();Object.assign(this.map,{width:MAP_WIDE,height:MAP_HIGH}),c3.fillStyle=palette.box,c3.fillRect(0,0,MAP_WIDE,MAP_HIGH);for(let item of this.scene.items)c3.fillStyle=item.nodes?"#9aa0a6":STATES[this.scene.graph.codes[item.node]].colour,c3.fillRect(item.x*k3,item.y*k3,Math.max(1,item.w*k3),Math.max(1,HEIGHT*k3));c3.strokeStyle=palette.ink,c3.strokeRect(-v3.x/v3.zoom*k3,-v3.y/v3.zoom*k3,size.width/v3.zoom*k3,size.height/v3.zoom*k3)}onMap(event){let at=this.map.getBoundingClientRect(),size=this.box.getBoundingClientRect(),k3=this.mapScale(),v3=this.view;v3.x=size.width/2-(event.clientX-at.left)/k3*v3.zoom,v3.y=size.height/2-(event.clientY-at.top)/k3*v3.zoom,this.moved=!0,this.mapped=0,this.all()}};var FOLLOW_EVERY=600,TIME_EVERY=500;function render({model,el}){let say2=message=>model.send(message),fills=model.get("theme")?.fills?";height:100%;display:flex;flex-direction:column":"",box2=element("div",el,{},"position:relative;width:100%;font:13px system-ui,sans-serif"+fills),scene=new Scene,acts={layout,follow,groups,search,next,fit,select,zoom},controls=new Controls(box2,scene,acts),screen=new Screen(box2,scene,model.get("theme"));controls.screen=screen,controls.below(box2);let{canvas}=screen;canvas.setAttribute("role","application"),canvas.setAttribute("aria-label","Graph of the run. Arrow keys follow edges; plus, minus and 0 zoom; slash searches; g groups, t places nodes by time, f follows running nodes. The Table button shows the nodes as text.");let live=element("div",box2,{},"position:absolute;width:1px;height:1px;overflow:hidden;clip-path:inset(50%)");live.setAttribute("aria-live","polite"),box2.hexdag=screen.stats,Object.defineProperty(screen.stats,"screen",{value:screen}),screen.painted=()=>controls.refresh();let selected=null,following=!1,hit=-1,chosen=()=>selected===null?void 0:scene.number?.get(selected);function receive(message){if(message=message.data??message,message.t!=="graph"&&message.t!=="delta"&&message.t!=="labels"||message.t==="labels"&&!scene.graph)return;let fresh=message.t==="graph"&&scene.graph?.head.run!==message.head.run,changed=scene.take(message);if(changed===null)return say2({t:"hello"});screen.stats.seq=scene.seq,changed==="all"?(fresh&&(screen.moved=!1),screen.found&&(screen.found=scene.find(controls.search.value)),arrange(fresh)):(screen.stats.deltas+=1,screen.touch(changed))}function arrange(fresh=!1){let n3=chosen();screen.chosen=n3===void 0?null:scene.at[n3],screen.dirty.clear(),screen.grow(fresh),screen.moved||screen.fit(),screen.all()}function layout(){scene.graph&&(scene.layout=scene.layout==="waves"?"time":"waves",controls.press(controls.time,scene.layout==="time"),screen.moved=!1,scene.place(),arrange())}function groups(){scene.graph&&(scene.toggleAll(),controls.press(controls.groups,scene.collapsed.size>0),arrange())}function group(label){label===null||scene.layout==="time"||(scene.toggle(label),controls.press(controls.groups,scene.collapsed.size>0),arrange())}function follow(on=!following){following=on,controls.press(controls.follow,following),following&&showRunning()}function showRunning(){if(!scene.graph)return;let running=scene.graph.codes.findIndex(code=>code===RUNNING);running>=0&&screen.reveal(scene.at[running],.6)}function zoom(factor){screen.zoomAt(factor,screen.box.clientWidth/2,screen.box.clientHeight/2)}function fit(){screen.moved=!1,screen.fit(),screen.all()}function search(text2){screen.found=scene.find(text2),hit=-1,controls.hits.textContent=screen.found?`${screen.found.size} found`:"",controls.tableFilled=-1/0,say2({t:"search",text:text2}),screen.all()}function next(){if(!screen.found?.size)return;let found=[...screen.found];hit=(hit+1)%found.length,select(found[hit]),screen.reveal(scene.at[found[hit]],.6,!0)}function select(n3){selected=n3===null||n3<0?null:scene.graph.names[n3],screen.chosen=selected===null?null:scene.at[n3],selected!==null&&(live.textContent=scene.words(n3),screen.reveal(screen.chosen)),say2({t:"select",node:selected}),screen.all()}function choose(item){return screen.chosen===item||!model.get("groups")?group(item.group):(selected=null,screen.chosen=item,say2({t:"group",nodes:item.nodes.map(n3=>scene.graph.names[n3]),name:item.group}),screen.all())}function walk(key){let g2=scene.graph,n3=chosen();if(!g2||!g2.names.length)return;if(n3===void 0)return select(g2.columns.indexOf(0));let ends=[];if(key==="ArrowRight"||key==="ArrowLeft")ends=scene.near(n3,key==="ArrowRight"),ends.sort((a3,b2)=>Math.abs(g2.rows[a3]-g2.rows[n3])-Math.abs(g2.rows[b2]-g2.rows[n3]));else{let sign=key==="ArrowUp"?-1:1;g2.columns.forEach((column,m4)=>{column===g2.columns[n3]&&(g2.rows[m4]-g2.rows[n3])*sign>0&&ends.push(m4)}),ends.sort((a3,b2)=>(g2.rows[a3]-g2.rows[b2])*sign)}ends.length&&select(ends[0])}let pick=event=>scene.graph?scene.itemAt(...screen.toScene(event)):null,drag=null;canvas.addEventListener("pointerdown",event=>{drag={x:event.clientX,y:event.clientY,far:!1},canvas.setPointerCapture(event.pointerId)}),canvas.addEventListener("pointermove",event=>{if(!drag)return void(canvas.style.cursor=pick(event)?"pointer":"grab");let dx=event.clientX-drag.x,dy=event.clientY-drag.y;!drag.far&&Math.hypot(dx,dy)<4||(Object.assign(drag,{x:event.clientX,y:event.clientY,far:!0}),following&&follow(!1),screen.pan(dx,dy))}),canvas.addEventListener("pointerup",event=>{if(drag&&!drag.far){let item=pick(event);item?.nodes?choose(item):select(item?item.node:null)}drag=null}),canvas.addEventListener("pointercancel",()=>{drag=null}),canvas.addEventListener("dblclick",event=>{let item=pick(event);item&&!item.nodes&&group(scene.groupOf(item.node))}),canvas.addEventListener("wheel",event=>{if(!event.ctrlKey&&!event.metaKey&&canvas.getRootNode().activeElement!==canvas)return;event.preventDefault();let size=canvas.getBoundingClientRect();screen.zoomAt(Math.exp(-event.deltaY/400),event.clientX-size.left,event.clientY-size.top)},{passive:!1});let keys={"+":()=>zoom(1.2),"=":()=>zoom(1.2),"-":()=>zoom(1/1.2),0:fit,f:()=>follow(),t:layout,g:()=>chosen()===void 0?groups():group(scene.groupOf(chosen())),"/":()=>controls.search.focus(),Escape:()=>select(null)};canvas.addEventListener("keydown",event=>{if(!(event.ctrlKey||event.metaKey||event.altKey)){if(event.key.startsWith("Arrow"))walk(event.key);else if(scene.graph&&keys[event.key])keys[event.key]();else return;event.preventDefault(),event.stopPropagation()}});let ticking=setInterval(()=>{following&&!document.hidden&&showRunning()},FOLLOW_EVERY),timing=setInterval(()=>{scene.layout!=="time"||document.hidden||!scene.graph?.codes.includes(RUNNING)||(scene.place(),arrange())},TIME_EVERY),repaint=()=>{screen.themeChecked=-1/0,screen.draw(),!controls.table.hidden&&scene.graph&&controls.fillTable()},themes=new MutationObserver(repaint);for(let root of[document.documentElement,document.body])themes.observe(root,{attributes:!0});let system=matchMedia("(prefers-color-scheme: dark)"),restyled=()=>{repaint(),setTimeout(repaint,500)};system.addEventListener("change",restyled);let told=message=>{message.search!==void 0&&(controls.search.value=message.search,search(message.search),screen.found?.size===1&&next());let n3=scene.number?.get(message.node);message.node!==void 0&&message.node!==selected&&(selected=message.node||null,screen.chosen=n3===void 0?null:scene.at[n3],n3!==void 0&&screen.reveal(screen.chosen),screen.all())};return model.on("msg:host",told),model.on("msg:custom",receive),say2({t:"hello"}),()=>{screen.stop(),clearTimeout(controls.tableTimer),clearInterval(ticking),clearInterval(timing),themes.disconnect(),system.removeEventListener("change",restyled),model.off("msg:custom",receive)}}function sorted(rows,valueOf,descending){let{compare}=new Intl.Collator("en",{numeric:!0});return rows.toSorted((one,two)=>{let[a3,b2]=[valueOf(one),valueOf(two)];if(a3===null||b2===null)return+(a3===null)-+(b2===null);let order=typeof a3=="number"&&typeof b2=="number"?a3-b2:compare(String(a3),String(b2));return descending?-order:order})}function useAction(acts){let[said,say2]=d2(""),[busy,setBusy]=d2(!1);return{said,say:say2,busy,send:async action=>{setBusy(!0);try{let answer=await acts(action);return say2(answer),answer}finally{setBusy(!1)}}}}function useSize(ref){let[size,setSize]=d2();return _2(()=>{let element2=ref.current;if(!element2)return;let measure=()=>{let{clientWidth:width,clientHeight:height}=element2;setSize(old=>old?.width===width&&old.height===height?old:{width,height})},observer=new ResizeObserver(measure);return observer.observe(element2),measure(),()=>observer.disconnect()},[]),size}function useSeen(ref,from=!1){let[seen,setSeen]=d2(from);return h2(()=>{if(seen||!ref.current)return;let observer=new IntersectionObserver(entries=>entries.some(one=>one.isIntersecting)&&setSeen(!0));return observer.observe(ref.current),()=>observer.disconnect()},[seen]),seen}var f3=0;function u3(e3,t5,n3,o4,i3,u4){t5||(t5={});var a3,c3,p3=t5;if("ref"in p3)for(c3 in p3={},t5)c3=="ref"?a3=t5[c3]:p3[c3]=t5[c3];var l3={type:e3,props:p3,key:n3,ref:a3,__k:null,__:null,__b:0,__e:null,__c:null,constructor:void 0,__v:--f3,__i:-1,__u:0,__source:i3,__self:u4};if(typeof e3=="function"&&(a3=e3.defaultProps))for(c3 in a3)p3[c3]===void 0&&(p3[c3]=a3[c3]);return l.vnode&&l.vnode(l3),l3}var SPARE=8;function Table(props){let{label,columns,caption,look="",names=1,idOf:idOf2,selected,select,rowHeight}=props,box2=A2(null),height=useSize(box2)?.height??0,[top,setTop]=d2(0),[order,setOrder]=d2(props.order),rows=T2(()=>{let value=order&&columns[order.column]?.value;return value?sorted(props.rows,value,order.descending):props.rows},[props.rows,order]),first=rowHeight?Math.max(0,Math.min(Math.floor(top/rowHeight),rows.length-1)-SPARE):0,shown=rowHeight?rows.slice(first,first+Math.ceil(height/rowHeight)+2*SPARE):rows,at=idOf2?rows.findIndex(row=>idOf2(row)===selected):-1;h2(()=>{let element2=box2.current;if(!element2||!rowHeight||at<0)return;let lowest=(at+2)*rowHeight-element2.clientHeight;element2.scrollTop=Math.min(at*rowHeight,Math.max(element2.scrollTop,lowest))},[selected]);let sort=column=>{let descending=order?.column===column?!order.descending:!!columns[column]?.descending;setOrder({column,descending}),box2.current?.scrollTo({top:0})},move=event=>{let step={ArrowDown:1,ArrowUp:-1}[event.key];if(!step||!select||!idOf2)return;event.preventDefault(),box2.current?.focus();let next=rows[at+step];next&&select(idOf2(next))},gap=count=>rowHeight&&u3("tr",{"aria-hidden":"true",style:{height:count*rowHeight}});return u3("div",{class:`hx-table ${look}${rowHeight?" even":""}${select?" selects":""}`,ref:box2,tabIndex:0,role:"group","aria-label":select?`${label}; the arrow keys select one`:void 0,style:rowHeight?{"--row":`${rowHeight}px`}:void 0,onScroll:rowHeight?event=>setTop(event.currentTarget.scrollTop):void 0,onKeyDown:move,children:u3("table",{role:"table","aria-label":label,"aria-rowcount":rows.length+1,children:[caption&&u3("caption",{children:caption}),u3("thead",{role:"rowgroup",children:u3("tr",{role:"row","aria-rowindex":1,children:columns.map((column,k3)=>u3(Head,{of:column,order:order?.column===k3?order:void 0,sort:()=>sort(k3)}))})}),u3("tbody",{role:"rowgroup",children:[gap(first),shown.map((row,k3)=>u3("tr",{role:"row","aria-rowindex":first+k3+2,"aria-current":first+k3===at||void 0,onClick:select&&idOf2&&(()=>select(idOf2(row))),children:columns.map((column,place)=>u3(Cell,{of:column,row,isName:place<names}))},idOf2?.(row))),gap(rows.length-first-shown.length)]})]})})}function Head({of,order,sort}){if(!of.head&&!of.note)return u3("td",{role:"cell"});let way=order?order.descending?"descending":"ascending":"none";return u3("th",{role:"columnheader",scope:"col",class:of.kind,"aria-sort":of.value&&way,children:[of.value?u3("button",{type:"button",onClick:sort,children:of.head}):of.head,of.note&&u3("small",{children:of.note})]})}function Cell({of:{head,kind,cell},row,isName}){let content2=cell(row);return isName?u3("th",{role:"rowheader",scope:"row",class:kind,children:content2}):u3("td",{role:"cell",class:kind,"data-head":head,children:content2===""?null:content2})}function Pairs({label,rows,kind,titled}){let columns=[{head:"name",cell:([name])=>name},{head:"value",cell:([,value])=>value,kind}];return rows.length?u3(Table,{label,columns,rows,caption:titled&&label,look:"headless"}):null}var now=()=>Date.now()/1e3,clock=at=>new Date(at*1e3).toLocaleTimeString([],{hour:"2-digit",minute:"2-digit",second:"2-digit"});function duration(seconds){return seconds<10?`${Math.max(0,seconds).toFixed(1).replace(/\.0$/,"")} s`:seconds<60?`${Math.round(seconds)} s`:seconds<3600?`${Math.round(seconds/60)} min`:seconds<2*86400?`${Math.round(seconds/3600)} h`:`${Math.round(seconds/86400)} days`}var ago=at=>`${duration(now()-at)} ago`;function short(value){return typeof value!="number"?value??"":Number.isInteger(value)?value.toLocaleString("en"):Math.abs(value)<1e3?String(Number(value.toPrecision(3))):Math.round(value).toLocaleString("en")}var countdown=card=>card.deadline===null?"":`${card.settles||"decided automatically"} in ${duration(Math.max(0,card.deadline-now()))}`;var STATE_WORDS={WAITING:"Waiting",READY:"Ready",RUNNING:"Running",SUSPENDED:"Suspended",SUCCEEDED:"Succeeded",FAILED:"Failed",CANCELLED:"Cancelled",SKIPPED:"Skipped",BLOCKED:"Blocked"},STATE_SIGNS={WAITING:"\u25CB",READY:"\u25CC",RUNNING:"\u25B6",SUSPENDED:"\u2016",SUCCEEDED:"\u2713",FAILED:"\u2715",CANCELLED:"\u2013",SKIPPED:"\xBB",BLOCKED:"\u25A0"};function useClock(on){let[,tick]=d2(0);h2(()=>{if(!on)return;let timer=setInterval(()=>{document.hidden||tick(n3=>n3+1)},1e3);return()=>clearInterval(timer)},[on])}var Chip=({tone="",text:text2,title,onClick})=>onClick?m2`<button type="button" class=${`chip ${tone}`} title=${title} onClick=${onClick}>${text2}</button>`:m2`<span class=${`chip ${tone}`} title=${title}>${text2}</span>`,StateChip=({state})=>m2`<${Chip} tone=${state.toLowerCase()} text=${`${STATE_SIGNS[state]} ${STATE_WORDS[state]}`} />`,Empty=({children})=>m2`<p class="empty">${children}</p>`,NoRuns=()=>m2`<${Empty}>No run yet. Start one in a notebook: lab.start(dag)<//>`;function Tabs({names,open,pick,label,children=null}){return m2`<div class="tabs"><div role="tablist" aria-label=${label} onKeyDown=${event=>{let step={ArrowRight:1,ArrowLeft:-1}[event.key];if(!step)return;event.preventDefault();let tabs=[...event.currentTarget.querySelectorAll("[role=tab]")],next=tabs[(tabs.findIndex(tab=>tab.ariaSelected==="true")+step+tabs.length)%tabs.length];next.focus(),next.click()}}>
    ${names.map(([name,text2])=>m2`<button type="button" role="tab" key=${name} aria-selected=${String(name===open)}
      tabIndex=${name===open?0:-1} onClick=${()=>pick(name)}>${text2??name}</button>`)}</div>${children}</div>`}function Twice({label,again,act,...rest}){let[until,sure]=d2(0),asked=until>now();return useClock(asked),m2`<button type="button" ...${rest} class=${`${rest.class??""} ${asked?"danger":""}`}
    onClick=${()=>{asked?(sure(0),act()):sure(now()+5)}}>${asked?again:label}</button>`}function Lines({lines,names=!0}){let at=A2(),follows=A2(!0);return h2(()=>{follows.current&&at.current&&(at.current.scrollTop=at.current.scrollHeight)}),m2`<pre class="lines" tabIndex="0" ref=${at} onScroll=${({currentTarget:e3})=>{follows.current=e3.scrollHeight-e3.scrollTop-e3.clientHeight<30}}>${lines.map(([node,text2,stream,left])=>m2`
    ${left>0&&m2`<span class="dim">${names?`${node} | `:""}… ${left.toLocaleString("en")} lines omitted${`
`}</span>`}
    <span class="dim">${names?`${node} | `:""}</span><span class=${stream==="stderr"?"err":""}>${text2}${`
`}</span>`)}</pre>`}var Failure=({error,trace})=>m2`<div class="failure"><b>${error}</b>${trace&&m2`<pre tabIndex="0">${trace}</pre>`}</div>`;function GroupPanel({group,name,go}){let{axes,cells,failed,count,metric}=group,valuesOf=axis=>sorted([...new Set(cells.map(cell=>cell[axis]))],String,!1),[down,across]=[valuesOf(3),valuesOf(4)],isGrid=axes.length===2&&down.length*across.length<=2*cells.length,button=([node,state,value])=>u3("button",{type:"button",class:`cell ${state.toLowerCase()}`,title:`${node}: ${STATE_WORDS[state]}`,"aria-label":`${node}: ${STATE_WORDS[state]}`,onClick:()=>go({node,group:[]}),children:value===null?STATE_SIGNS[state]:short(value)}),placed=Map.groupBy(cells,cell=>JSON.stringify(cell.slice(3))),columns=[{head:"",cell:String},...across.map(head=>({head,cell:row=>placed.get(JSON.stringify([row,head]))?.map(button)}))],title=axes.join(" by ");return u3("section",{class:"node","aria-label":`Group ${name}`,children:[u3("header",{children:[u3("h3",{children:[name," \xD7 ",count]}),metric&&u3("span",{class:"dim",children:metric})]}),u3("div",{class:"body",children:[failed.map(({node,error})=>u3("p",{children:[u3("button",{type:"button",class:"link bad",onClick:()=>go({node,group:[]}),children:["\u2715 ",node]})," ",error]},node)),isGrid?u3(Table,{label:title,caption:title,columns,rows:down,look:"grid"}):u3("div",{class:"cells",children:cells.map(button)})]})]})}var mergeClasses=(...classes)=>classes.filter((className,index,array)=>!!className&&className.trim()!==""&&array.indexOf(className)===index).join(" ").trim();var toKebabCase=string=>string?.replace(/([a-z0-9])([A-Z])/g,"$1-$2").toLowerCase();function toLucideIconData(iconName,iconNode,aliases=[]){if(iconNode==null)throw new Error("[lucide]: iconNode is required when icon name is used");return{name:toKebabCase(iconName),size:24,node:iconNode,...aliases.length>0?{aliases}:{}}}var toCamelCase=string=>{let out="",upperNext=!1;for(let ch of string){if(ch==="-"||ch==="_"||ch<=" "){upperNext=out.length>0;continue}out.length===0?out+=ch.toLowerCase():out+=upperNext?ch.toUpperCase():ch,upperNext=!1}return out};var toPascalCase=string=>{let camelCase=toCamelCase(string);return camelCase.charAt(0).toUpperCase()+camelCase.slice(1)};var defaultAttributes={xmlns:"http://www.w3.org/2000/svg",width:24,height:24,viewBox:"0 0 24 24",fill:"none",stroke:"currentColor","stroke-width":2,"stroke-linecap":"round","stroke-linejoin":"round"};function isDefined(value){return value!=null}function buildLucideIconNode(icon,params={}){let attributeNames=params.attributeNames??{},getAttributeName=attributeName=>attributeNames[attributeName]??attributeName,viewBoxWidth=icon.size??icon.width??defaultAttributes.width,viewBoxHeight=icon.size??icon.height??defaultAttributes.height,aliasClassNames=icon.aliases?.filter(alias=>typeof alias=="string"&&alias.trim()!=="").map(alias=>`lucide-${alias}`)??[],iconClassNames=[...icon.name?[`lucide-${icon.name}`]:[],...aliasClassNames],classNamesFromClassName=params.className?.split(" ").filter(Boolean)??[],className=params.includeDefaultClasses===!1?mergeClasses(...classNamesFromClassName):mergeClasses("lucide",...iconClassNames,...classNamesFromClassName),calculatedStrokeWidth=params.absoluteStrokeWidth?Number(params.strokeWidth??defaultAttributes["stroke-width"])*Number(icon.size??icon.width??defaultAttributes.width)/Number(params.size??params.width??defaultAttributes.width):params.strokeWidth??defaultAttributes["stroke-width"];return["svg",{...Object.entries(defaultAttributes).reduce((attrs,[attrName,value])=>(attrs[getAttributeName(attrName)]=value,attrs),{}),..."color"in params&&params.color&&{[getAttributeName("stroke")]:params.color},..."size"in params&&isDefined(params.size)&&{[getAttributeName("width")]:params.size,[getAttributeName("height")]:params.size},..."width"in params&&isDefined(params.width)&&{[getAttributeName("width")]:params.width},..."height"in params&&isDefined(params.height)&&{[getAttributeName("height")]:params.height},[getAttributeName("stroke-width")]:calculatedStrokeWidth,...className&&{[getAttributeName("class")]:className},[getAttributeName("viewBox")]:`0 0 ${viewBoxWidth} ${viewBoxHeight}`,...params.hasA11yProp===!1?{[getAttributeName("aria-hidden")]:"true"}:{},..."attributes"in params&&params.attributes},icon.node.map(child=>{let[name,attrs,children]=child,nextAttrs=params.nonScalingStroke?{[getAttributeName("vector-effect")]:"non-scaling-stroke",...attrs}:attrs;return children?[name,nextAttrs,children]:[name,nextAttrs]})]}var hasA11yProp=props=>{for(let prop in props)if(prop.startsWith("aria-")||prop==="role"||prop==="title")return!0;return!1};var LucideContext=X({size:24,color:"currentColor",strokeWidth:2,absoluteStrokeWidth:!1,nonScalingStroke:!1,class:""});var useLucideContext=()=>x2(LucideContext);var Icon=({color,size,width,height,strokeWidth,absoluteStrokeWidth,nonScalingStroke,children,iconNode=[],icon={node:iconNode,aliases:[],size:24},class:classes="",...rest})=>{let{size:contextSize=24,strokeWidth:contextStrokeWidth=2,absoluteStrokeWidth:contextAbsoluteStrokeWidth=!1,nonScalingStroke:contextNonScalingStroke=!1,color:contextColor="currentColor",class:contextClass=""}=useLucideContext()??{},[name,svgAttributes,builtIconNode=[]]=buildLucideIconNode(icon,{color:color??contextColor,width:width??size??contextSize,height:height??size??contextSize,strokeWidth:strokeWidth??contextStrokeWidth,absoluteStrokeWidth:absoluteStrokeWidth??contextAbsoluteStrokeWidth,nonScalingStroke:nonScalingStroke??contextNonScalingStroke,className:mergeClasses(contextClass,classes),hasA11yProp:!!children||hasA11yProp(rest),attributes:rest});return k(name,{...svgAttributes},[...builtIconNode.map(([tag,attrs])=>k(tag,attrs)),...F(children)])};function createLucideIcon(iconDataOrName,iconNode,aliases=[]){let iconData=typeof iconDataOrName=="string"?toLucideIconData(iconDataOrName,iconNode,aliases):iconDataOrName,Component=({class:classes="",className="",children,...props})=>k(Icon,{...props,icon:iconData,class:mergeClasses(classes,className)},children);return iconData.name&&(Component.displayName=toPascalCase(iconData.name)),Component}var __iconData={name:"arrow-left-right",size:24,node:[["path",{d:"M8 3 4 7l4 4",key:"9rb6wj"}],["path",{d:"M4 7h16",key:"6tx8e3"}],["path",{d:"m16 21 4-4-4-4",key:"siv7j2"}],["path",{d:"M20 17H4",key:"h6l3hr"}]]};__iconData.node;var ArrowLeftRight=createLucideIcon(__iconData);var __iconData2={name:"bot",size:24,node:[["path",{d:"M12 8V4H8",key:"hb8ula"}],["rect",{width:"16",height:"12",x:"4",y:"8",rx:"2",key:"enze0r"}],["path",{d:"M2 14h2",key:"vft8re"}],["path",{d:"M20 14h2",key:"4cs60a"}],["path",{d:"M15 13v2",key:"1xurst"}],["path",{d:"M9 13v2",key:"rq6x2g"}]]};__iconData2.node;var Bot=createLucideIcon(__iconData2);var __iconData3={name:"check",size:24,node:[["path",{d:"M20 6 9 17l-5-5",key:"1gmf2c"}]]};__iconData3.node;var Check=createLucideIcon(__iconData3);var __iconData4={name:"circle-question-mark",size:24,node:[["circle",{cx:"12",cy:"12",r:"10",key:"1mglay"}],["path",{d:"M9 9.5a3 2.5 0 016 0c0 2-2 2-3 3.5",key:"1awbb0"}],["path",{d:"M12 17h.01",key:"p32p05"}]],aliases:["help-circle","circle-help"]};__iconData4.node;var CircleQuestionMark=createLucideIcon(__iconData4);var __iconData5={name:"equal",size:24,node:[["line",{x1:"5",x2:"19",y1:"9",y2:"9",key:"1nwqeh"}],["line",{x1:"5",x2:"19",y1:"15",y2:"15",key:"g8yjpy"}]]};__iconData5.node;var Equal=createLucideIcon(__iconData5);var __iconData6={name:"flask-conical",size:24,node:[["path",{d:"M14 2v6a2 2 0 0 0 .245.96l5.51 10.08A2 2 0 0 1 18 22H6a2 2 0 0 1-1.755-2.96l5.51-10.08A2 2 0 0 0 10 8V2",key:"18mbvz"}],["path",{d:"M6.453 15h11.094",key:"3shlmq"}],["path",{d:"M8.5 2h7",key:"csnxdl"}]]};__iconData6.node;var FlaskConical=createLucideIcon(__iconData6);var __iconData7={name:"git-pull-request",size:24,node:[["circle",{cx:"18",cy:"18",r:"3",key:"1xkwt0"}],["circle",{cx:"6",cy:"6",r:"3",key:"1lh9wr"}],["path",{d:"M13 6h3a2 2 0 0 1 2 2v7",key:"1yeb86"}],["line",{x1:"6",x2:"6",y1:"9",y2:"21",key:"rroup"}]]};__iconData7.node;var GitPullRequest=createLucideIcon(__iconData7);var __iconData8={name:"inbox",size:24,node:[["polyline",{points:"22 12 16 12 14 15 10 15 8 12 2 12",key:"o97t9d"}],["path",{d:"M5.45 5.11 2 12v6a2 2 0 0 0 2 2h16a2 2 0 0 0 2-2v-6l-3.45-6.89A2 2 0 0 0 16.76 4H7.24a2 2 0 0 0-1.79 1.11z",key:"oot6mr"}]]};__iconData8.node;var Inbox=createLucideIcon(__iconData8);var __iconData9={name:"list",size:24,node:[["path",{d:"M3 5h.01",key:"18ugdj"}],["path",{d:"M3 12h.01",key:"nlz23k"}],["path",{d:"M3 19h.01",key:"noohij"}],["path",{d:"M8 5h13",key:"1pao27"}],["path",{d:"M8 12h13",key:"1za7za"}],["path",{d:"M8 19h13",key:"m83p4d"}]]};__iconData9.node;var List=createLucideIcon(__iconData9);var __iconData10={name:"loader-circle",size:24,node:[["path",{d:"M21 12a9 9 0 1 1-6.219-8.56",key:"13zald"}]],aliases:["loader-2"]};__iconData10.node;var LoaderCircle=createLucideIcon(__iconData10);var __iconData11={name:"lock",size:24,node:[["rect",{width:"18",height:"11",x:"3",y:"11",rx:"2",ry:"2",key:"1w4ew1"}],["path",{d:"M7 11V7a5 5 0 0 1 10 0v4",key:"fwvmzm"}]]};__iconData11.node;var Lock=createLucideIcon(__iconData11);var __iconData12={name:"message-circle-question-mark",size:24,node:[["path",{d:"M2.992 16.342a2 2 0 0 1 .094 1.167l-1.065 3.29a1 1 0 0 0 1.236 1.168l3.413-.998a2 2 0 0 1 1.099.092 10 10 0 1 0-4.777-4.719",key:"1sd12s"}],["path",{d:"M9 9.5a3 2.5 0 016 0c0 2-2 2-3 3.5",key:"1awbb0"}],["path",{d:"M12 17h.01",key:"p32p05"}]],aliases:["message-circle-question"]};__iconData12.node;var MessageCircleQuestionMark=createLucideIcon(__iconData12);var __iconData13={name:"minus",size:24,node:[["path",{d:"M5 12h14",key:"1ays0h"}]]};__iconData13.node;var Minus=createLucideIcon(__iconData13);var __iconData14={name:"pause",size:24,node:[["rect",{x:"14",y:"3",width:"5",height:"18",rx:"1",key:"kaeet6"}],["rect",{x:"5",y:"3",width:"5",height:"18",rx:"1",key:"1wsw3u"}]]};__iconData14.node;var Pause=createLucideIcon(__iconData14);var __iconData15={name:"pencil-line",size:24,node:[["path",{d:"M13 21h8",key:"1jsn5i"}],["path",{d:"m15 5 4 4",key:"1mk7zo"}],["path",{d:"M21.174 6.812a1 1 0 0 0-3.986-3.987L3.842 16.174a2 2 0 0 0-.5.83l-1.321 4.352a.5.5 0 0 0 .623.622l4.353-1.32a2 2 0 0 0 .83-.497z",key:"1a8usu"}]]};__iconData15.node;var PencilLine=createLucideIcon(__iconData15);var __iconData16={name:"play",size:24,node:[["path",{d:"M5 5a2 2 0 0 1 3.008-1.728l11.997 6.998a2 2 0 0 1 .003 3.458l-12 7A2 2 0 0 1 5 19z",key:"10ikf1"}]]};__iconData16.node;var Play=createLucideIcon(__iconData16);var __iconData17={name:"refresh-cw",size:24,node:[["path",{d:"M3 12a9 9 0 0 1 9-9 9.75 9.75 0 0 1 6.74 2.74L21 8",key:"v9h5vc"}],["path",{d:"M21 3v5h-5",key:"1q7to0"}],["path",{d:"M21 12a9 9 0 0 1-9 9 9.75 9.75 0 0 1-6.74-2.74L3 16",key:"3uifl3"}],["path",{d:"M8 16H3v5",key:"1cv678"}]]};__iconData17.node;var RefreshCw=createLucideIcon(__iconData17);var __iconData18={name:"server",size:24,node:[["rect",{width:"20",height:"8",x:"2",y:"2",rx:"2",ry:"2",key:"ngkwjq"}],["rect",{width:"20",height:"8",x:"2",y:"14",rx:"2",ry:"2",key:"iecqi9"}],["line",{x1:"6",x2:"6.01",y1:"6",y2:"6",key:"16zg32"}],["line",{x1:"6",x2:"6.01",y1:"18",y2:"18",key:"nzw8ys"}]]};__iconData18.node;var Server=createLucideIcon(__iconData18);var __iconData19={name:"star",size:24,node:[["path",{d:"M11.525 2.295a.53.53 0 0 1 .95 0l2.31 4.679a2.123 2.123 0 0 0 1.595 1.16l5.166.756a.53.53 0 0 1 .294.904l-3.736 3.638a2.123 2.123 0 0 0-.611 1.878l.882 5.14a.53.53 0 0 1-.771.56l-4.618-2.428a2.122 2.122 0 0 0-1.973 0L6.396 21.01a.53.53 0 0 1-.77-.56l.881-5.139a2.122 2.122 0 0 0-.611-1.879L2.16 9.795a.53.53 0 0 1 .294-.906l5.165-.755a2.122 2.122 0 0 0 1.597-1.16z",key:"r04s7s"}]]};__iconData19.node;var Star=createLucideIcon(__iconData19);var __iconData20={name:"triangle-exclamation-point",size:24,node:[["path",{d:"m21.73 18-8-14a2 2 0 0 0-3.48 0l-8 14A2 2 0 0 0 4 21h16a2 2 0 0 0 1.73-3",key:"wmoenq"}],["path",{d:"M12 9v4",key:"juzpu7"}],["path",{d:"M12 17h.01",key:"p32p05"}]],aliases:["alert-triangle","triangle-alert"]};__iconData20.node;var TriangleExclamationPoint=createLucideIcon(__iconData20);var __iconData21={name:"unplug",size:24,node:[["path",{d:"m19 5 3-3",key:"yk6iyv"}],["path",{d:"m2 22 3-3",key:"19mgm9"}],["path",{d:"M6.3 20.3a2.4 2.4 0 0 0 3.4 0L12 18l-6-6-2.3 2.3a2.4 2.4 0 0 0 0 3.4Z",key:"goz73y"}],["path",{d:"M7.5 13.5 10 11",key:"7xgeeb"}],["path",{d:"M10.5 16.5 13 14",key:"10btkg"}],["path",{d:"m12 6 6 6 2.3-2.3a2.4 2.4 0 0 0 0-3.4l-2.6-2.6a2.4 2.4 0 0 0-3.4 0Z",key:"1snsnr"}]]};__iconData21.node;var Unplug=createLucideIcon(__iconData21);var __iconData22={name:"user",size:24,node:[["path",{d:"M19 21v-2a4 4 0 0 0-4-4H9a4 4 0 0 0-4 4v2",key:"975kel"}],["circle",{cx:"12",cy:"7",r:"4",key:"17ys0d"}]]};__iconData22.node;var User=createLucideIcon(__iconData22);var __iconData23={name:"workflow",size:24,node:[["rect",{width:"8",height:"8",x:"3",y:"3",rx:"2",key:"by2w9f"}],["path",{d:"M7 11v4a2 2 0 0 0 2 2h4",key:"xkn7yn"}],["rect",{width:"8",height:"8",x:"13",y:"13",rx:"2",key:"1cgmvn"}]]};__iconData23.node;var Workflow=createLucideIcon(__iconData23);var __iconData24={name:"x",size:24,node:[["path",{d:"M18 6 6 18",key:"1bl5f8"}],["path",{d:"m6 6 12 12",key:"d8bk6v"}]]};__iconData24.node;var X2=createLucideIcon(__iconData24);function score(value){let size=Math.abs(value),text2=size!==0&&(size<1e-4||size>=1e8)?Number(size.toPrecision(4)).toExponential():size.toLocaleString("en",size>=1e3?{maximumFractionDigits:0}:{maximumSignificantDigits:5});return value<0?`\u2212${text2}`:text2}var typeset=text2=>text2.replace(/^-/,"\u2212"),whichIsBetter=best=>`${best==="min"?"lower":"higher"} is better`;function toneOf(change,best){return change===0?"dim":change<0==(best==="min")?"ok":"bad"}var counted=(count,noun)=>`${count.toLocaleString("en")} ${noun}${count===1?"":"s"}`;var NUMBER=/((?<![\w.])[-+±]?\d[\d,.]{0,24}(?:e[-+]\d+)?(?: (?:%|s|min))?(?!\w))/;function Choice({label,options,value,pick}){return u3("div",{class:"choice",role:"group","aria-label":label,children:options.map(([option,text2])=>u3("button",{type:"button","aria-pressed":option===value,onClick:()=>pick(option),children:text2},option))})}var Badge=({tone="",children})=>u3("span",{class:`pill ${tone}`,children}),Link=({act,children})=>act?u3("button",{type:"button",class:"link",onClick:act,children}):u3("span",{children}),Said=({text:text2})=>text2?u3("p",{role:"status",class:"bad said",children:text2}):null,Barred=({why})=>u3("p",{class:"barred dim",children:[u3(Lock,{size:14,"aria-hidden":"true"}),u3("span",{children:why})]}),Figure=({text:text2,tone=""})=>u3("span",{class:`figure-text ${tone}`,children:typeset(text2)}),Prose=({text:text2})=>u3(S,{children:text2.split(NUMBER).map((part,k3)=>k3%2?u3("span",{class:"figure-text",children:part}):part)});function Doubts({texts}){return texts.length?u3("ul",{class:"doubts",children:texts.map(text2=>{let label=/^[\w ]{1,20}:/.exec(text2)?.[0]??"";return u3("li",{children:[u3(TriangleExclamationPoint,{size:15,"aria-hidden":"true"}),u3("span",{children:[u3("b",{children:label}),u3(Prose,{text:text2.slice(label.length)})]})]},text2)})}):null}var Field=({label,value,set,placeholder})=>u3("label",{children:[label," ",u3("input",{value,placeholder,"aria-label":label,onInput:event=>set(event.currentTarget.value)})]});function Actions({node:data,acts}){let{said,say:say2,send}=useAction(acts),[form,setForm]=d2(""),[reason,setReason]=d2(""),[value,setValue]=d2(""),[edits,setEdits]=d2({}),{node,state}=data,params={...data.params,...edits},hasParams=Object.keys(data.params).length>0,hasStopped=state==="FAILED"||state==="CANCELLED",isDone=state==="SUCCEEDED";if(!hasStopped&&!isDone&&!hasParams)return null;let submit=action=>async event=>{event?.preventDefault(),await send(action)||setForm("")},opener=(name,text2)=>u3("button",{type:"button","aria-expanded":form===name,onClick:()=>{say2(""),setForm(form===name?"":name)},children:text2});return u3("footer",{children:[form==="params"&&u3("form",{onSubmit:submit({act:"change",node,params,reason}),children:[Object.entries(params).map(([key,text2])=>u3(Field,{label:key,value:text2,set:typed2=>setEdits({...edits,[key]:typed2})},key)),u3("button",{class:"primary",children:"Run with these"})]}),form==="value"&&u3("form",{onSubmit:submit({act:"set",node,value,reason}),children:[u3(Field,{label:"Result, as a Python literal",value,set:setValue,placeholder:"0.5"}),u3("button",{class:"primary",children:"Set it"})]}),form&&u3("input",{class:"reason",placeholder:"reason","aria-label":"Reason",value:reason,onInput:event=>setReason(event.currentTarget.value)}),hasStopped&&u3("button",{type:"button",class:"primary",onClick:submit({act:"retry",node}),children:"Run again"}),isDone&&u3(Twice,{label:"Run again",again:`Run ${duration(data.seconds)} of work again?`,act:submit({act:"rerun",node})}),hasParams&&opener("params","Change parameters\u2026"),(isDone||hasStopped)&&opener("value","Set result\u2026"),hasStopped&&u3("p",{class:"dim",children:["To change its code, change the function ",data.function," in the notebook and call reload(",data.function,") on this run."]}),u3(Said,{text:said})]})}var WIDTH2=320,HEIGHT2=110,SCRIPTS={"vega-lite":["vegaplot/vega@6.1.2","vegaplot/vega-lite@6.3.0","vegaplot/vega-embed@7.0.2"],plotly:["plotlyplot/plotly-3.1.0.min.js"]};function scale(values){let[low,high]=[Math.min(...values),Math.max(...values)];return value=>(value-low)/(high-low||1)}function Curve({name,points}){let last=short(points.at(-1)?.[1]),finite=points.filter(point=>typeof point[1]=="number");if(finite.length<2)return null;let values=finite.map(([,value])=>value),[across,up]=[scale(finite.map(([step])=>step)),scale(values)],line=finite.map(([step,value])=>[4+across(step)*(WIDTH2-8),HEIGHT2-6-up(value)*(HEIGHT2-12)].map(pixels=>pixels.toFixed(1))),label=`${name}: ${short(values[0])} to ${last} in ${finite.length} points`;return u3("figure",{class:"curve",children:[u3("figcaption",{children:[u3("b",{children:name})," ",last," ",u3("span",{class:"dim",children:["from ",short(Math.min(...values))," to ",short(Math.max(...values))]})]}),u3("svg",{viewBox:`0 0 ${WIDTH2} ${HEIGHT2}`,role:"img","aria-label":label,children:u3("polyline",{points:line.join(" ")})})]})}function Bars({peers,chosen,pick}){let size=value=>Math.abs(Number(value))||0,most=Math.max(...peers.values.map(([,value])=>size(value)))||1;return u3("div",{class:"bars",role:"group","aria-label":`${peers.metric} of ${peers.of} nodes`,children:peers.values.map(([name,value])=>u3("button",{type:"button",class:name===chosen?"on":"",title:`${name}: ${short(value)}`,"aria-label":`${name}: ${short(value)}`,onClick:()=>pick(name),children:u3("i",{style:{height:`${Math.max(3,100*size(value)/most)}%`}})},name))})}var loaded=new Map;function load(path){if(!loaded.has(path)){let src=new URL(`static/extensions/panel/bundled/${path}`,document.baseURI).href,loading=new Promise((onload,onerror)=>{document.head.append(Object.assign(document.createElement("script"),{src,onload,onerror}))});loaded.set(path,loading)}return loaded.get(path)}async function draw(el,{type,specification}){for(let path of SCRIPTS[type])await load(path);if(type==="plotly")return Plotly.newPlot(el,specification.data,{...specification.layout,autosize:!0});let loader={load:()=>Promise.reject(new Error("charts load no data from elsewhere"))};return vegaEmbed(el,specification,{actions:!1,ast:!0,loader})}function Chart({text:text2,chart}){let box2=A2(null);return h2(()=>{let el=box2.current;el&&draw(el,chart).catch(()=>el.textContent=`${text2}. To see it in a cell: run.result_preview(node)`)},[JSON.stringify(chart)]),u3("div",{class:"chart",role:"img","aria-label":text2,ref:box2})}var NUMERIC=/^(u?int|float|double|decimal)(?!erval)/i,SUFFIXES={1:"st",2:"nd",3:"rd"},ordinal=n3=>`${n3}${SUFFIXES[n3%100>10&&n3%100<14?0:n3%10]??"th"}`;function Preview({shown,peers,children}){let isNumber=shown.kind==="number",numbers=Object.entries(shown.metrics??{}).filter(([name])=>!(isNumber&&name==="value")),first=numbers.find(([name])=>name===peers?.metric)??(isNumber?void 0:numbers[0]),parts=shown.kind==="parts"?shown.data.parts:[],listed=parts.filter(({kind,name})=>numbers.length>1&&kind==="number"&&name in(shown.metrics??{})),textOf=(name,value)=>listed.find(part=>part.name===name)?.text??short(value),rest=shown.kind==="parts"?{...shown,data:{...shown.data,parts:parts.filter(part=>!listed.includes(part))}}:shown;return u3("div",{class:"preview",children:[isNumber&&u3("p",{class:"figure",children:short(shown.data)}),first&&u3("p",{class:"figure",children:[short(first[1])," ",u3("small",{children:[first[0],peers&&` \xB7 ${ordinal(peers.rank)} of ${peers.of}`]})]}),children,Object.entries(shown.curves??{}).map(([name,points])=>u3(Curve,{name,points},name)),numbers.length>1&&u3(Pairs,{label:"Metrics",kind:"number",rows:numbers.map(([name,value])=>[name,textOf(name,value)])}),u3(Picture,{of:rest})]})}function Picture({of}){switch(of.kind){case"table":return u3(Frame,{text:of.text,data:of.data});case"parts":return u3(S,{children:[of.data.parts.map(part=>u3("div",{class:"part",children:[u3("b",{children:part.name}),u3(Picture,{of:part.kind==="number"?{kind:"text",text:part.text}:part})]})),of.data.more>0&&u3("p",{class:"dim",children:["and ",short(of.data.more)," more"]})]});case"image":return u3("img",{alt:of.text,src:`data:${of.data.type};base64,${of.data.base64}`});case"chart":return u3(Chart,{text:of.text,chart:of.data});case"text":return u3(Text,{text:of.text});default:{let isRepeated=of.kind==="number"&&of.text===short(of.data);return of.text&&!isRepeated?u3(Empty,{children:of.text}):null}}}var Text=({text:text2})=>u3("pre",{class:"value",tabIndex:0,children:text2});function cellText(cell){return typeof cell=="number"?String(Number(Math.abs(cell)>=.1?cell.toFixed(6):cell.toPrecision(6))):typeof cell=="boolean"?cell?"True":"False":cell===null?"None":cell??""}function Frame({text:text2,data:{index,columns,rows}}){let labels=(index?.names??[]).map((name,level)=>({head:name??"",cell:k3=>cellText(index?.rows[k3]?.[level])})),values=Array.from({length:Math.max(columns.length,rows[0]?.length??0)},(_3,place)=>{let column=columns[place],range=column?.min===void 0?void 0:`${column.min} to ${column.max}`;return{head:String(column?.name??""),note:column&&u3("span",{title:range,children:[column.type,column.missing?u3("small",{children:[short(column.missing)," missing"]}):null]}),kind:NUMERIC.test((column??columns[0])?.type??"")?"number":"line",cell:k3=>cellText(rows[k3]?.[place])}});return u3(S,{children:[u3("p",{class:"dim",children:text2}),u3(Table,{label:text2,columns:[...labels,...values],rows:[...rows.keys()],names:labels.length})]})}var TABS={Result,Log,Code,Inputs,Story};function NodePanel({node,more,tab,go,acts}){useClock(node.began!==null);let names=Object.keys(TABS).map(name=>[name,name==="Log"?`Log ${node.log.length||""}`:name]),Tab=TABS[tab]??Result;return u3("section",{class:"node","aria-label":`Node ${node.node}`,children:[u3("header",{children:[u3("h3",{children:node.node})," ",u3(StateChip,{state:node.state})," ",u3("span",{class:"dim",children:about(node)})]}),node.why&&node.state!=="FAILED"&&u3("p",{class:"dim",children:node.why}),node.stale&&u3("p",{class:"warn",children:["Stale: ",node.stale]}),node.set_by&&u3("p",{class:"warn",children:["Set by ",node.set_by,", not by the function"]}),u3(Tabs,{names,open:tab,pick:name=>go({tab:name}),label:"Node"}),u3("div",{class:"body",children:u3(Tab,{node,more,go})}),acts&&u3(Actions,{node,acts},node.node)]})}function about({began,seconds,worker,attempt,version}){let took=began===null?seconds>0&&duration(seconds):`for ${duration(now()-began)}`;return[took&&worker?`${took} on ${worker}`:took,attempt>1&&`attempt ${attempt}`,`code of v${version}`].filter(Boolean).join(" \xB7 ")}function Result({node:{node,state,result,peers,failure},go}){let isEmpty=result.kind==="none"&&!result.text&&!failure&&Object.keys(result.metrics??{}).length===0;return u3(S,{children:[failure&&u3(Failure,{...failure}),u3(Preview,{shown:result,peers,children:peers&&u3(Bars,{peers,chosen:node,pick:name=>go({node:name})})}),isEmpty&&u3(Empty,{children:state==="SUCCEEDED"?"Nothing of this result is shown.":"There is no result yet."})]})}function Log({node}){return node.log.length?u3(Lines,{lines:node.log,names:!1}):u3(Empty,{children:"The node has printed nothing."})}function Code({node,more}){return u3(S,{children:[u3("p",{class:"dim",children:[node.function," ",node.digest,node.ran&&`; its last attempt ran older code, ${node.ran}`]}),more.code?u3(Text,{text:more.code}):u3(Empty,{children:more.error??"The text of this function is not known."})]})}function Inputs({node:{params,inputs,below},go}){return u3(S,{children:[u3(Pairs,{label:"Parameters",titled:!0,rows:Object.entries(params)}),u3(Pairs,{label:"Results that it gets",titled:!0,rows:inputs.map(({node,state,text:text2})=>[u3(Link,{act:()=>go({node,tab:"Result"}),children:node}),text2||STATE_WORDS[state]])}),below.length>0&&u3("p",{class:"dim",children:["Goes to ",below.map((node,k3)=>[k3>0&&", ",u3(Link,{act:()=>go({node}),children:node})])]})]})}function Story({more}){return u3(Text,{text:(more.story??[]).join(`
`)})}var enqueueTaskCalls=0,lastSetTimeoutTime=0;function enqueueTask(callback){if(++enqueueTaskCalls%10==0&&Date.now()-lastSetTimeoutTime>=50){lastSetTimeoutTime=Date.now(),setTimeout(callback,0);return}let{port1,port2}=new MessageChannel;port1.onmessage=()=>{port1.close(),callback()},port2.postMessage(void 0)}var Diff=class _Diff{diff(oldStr,newStr,options={}){let callback;typeof options=="function"?(callback=options,options={}):"callback"in options&&(callback=options.callback);let oldString=this.castInput(oldStr,options),newString=this.castInput(newStr,options),oldTokens=this.removeEmpty(this.tokenize(oldString,options)),newTokens=this.removeEmpty(this.tokenize(newString,options));return this.diffWithOptionsObj(oldTokens,newTokens,options,callback)}diffWithOptionsObj(oldTokens,newTokens,options,callback){var _a;let done=lastComponent=>{let components=[];for(let component=lastComponent;component;){let previous=component.previousComponent;delete component.previousComponent,components.push(component),component=previous}components.reverse(),plan&&(components=this.expandDiscarded(components,plan,options));let value=this.buildValues(components,newTokens,oldTokens);if(value=this.postProcess(value,options),callback){enqueueTask(function(){callback(value)});return}else return value},editLength=1,maxEditLength=oldTokens.length+newTokens.length;options.maxEditLength!=null&&(maxEditLength=Math.min(maxEditLength,options.maxEditLength));let maxExecutionTime=(_a=options.timeout)!==null&&_a!==void 0?_a:1/0,abortAfterTimestamp=Date.now()+maxExecutionTime,oldNormalizedAll=oldTokens.map(token=>this.normalizeToken(token,options)),newNormalizedAll=newTokens.map(token=>this.normalizeToken(token,options)),plan=this.buildDiscardPlan(oldTokens,newTokens,oldNormalizedAll,newNormalizedAll,options),oldNormalized=plan?plan.discard.oldSkNorm:oldNormalizedAll,newNormalized=plan?plan.discard.newSkNorm:newNormalizedAll,newLen=newNormalized.length,oldLen=oldNormalized.length;if(plan&&(maxEditLength-=plan.discard.discardedOld+plan.discard.discardedNew),maxEditLength<0){callback&&enqueueTask(function(){callback(void 0)});return}let initialPath={oldPos:-1,lastComponent:void 0},newPos=this.extractCommon(initialPath,newNormalized,oldNormalized,0,options);if(initialPath.oldPos+1>=oldLen&&newPos+1>=newLen)return done(initialPath.lastComponent);let offset=newLen+1,bestPath=new Array(oldLen+newLen+3);bestPath[offset]=initialPath;let minDiagonalToConsider=-1/0,maxDiagonalToConsider=1/0;initialPath.oldPos+1>=oldLen&&(maxDiagonalToConsider=-1),newPos+1>=newLen&&(minDiagonalToConsider=1);let execEditLength=()=>{for(let k3=Math.max(minDiagonalToConsider,-editLength);k3<=Math.min(maxDiagonalToConsider,editLength);k3+=2){let basePath,removePath=bestPath[offset+k3-1],addPath=bestPath[offset+k3+1];removePath&&(bestPath[offset+k3-1]=void 0);let canAdd=addPath&&addPath.oldPos-k3<newLen,canRemove=removePath&&removePath.oldPos+1<oldLen;if(!canAdd&&!canRemove){bestPath[offset+k3]=void 0;continue}if(!canRemove||canAdd&&removePath.oldPos<addPath.oldPos?basePath=this.addToPath(addPath,!0,!1,0,options):basePath=this.addToPath(removePath,!1,!0,1,options),newPos=this.extractCommon(basePath,newNormalized,oldNormalized,k3,options),basePath.oldPos+1>=oldLen&&newPos+1>=newLen)return done(basePath.lastComponent)||!0;bestPath[offset+k3]=basePath,basePath.oldPos+1>=oldLen&&(maxDiagonalToConsider=Math.min(maxDiagonalToConsider,k3-1)),newPos+1>=newLen&&(minDiagonalToConsider=Math.max(minDiagonalToConsider,k3+1))}editLength++};if(callback)(function exec(){enqueueTask(function(){if(editLength>maxEditLength||Date.now()>abortAfterTimestamp)return callback(void 0);execEditLength()||exec()})})();else for(;editLength<=maxEditLength&&Date.now()<=abortAfterTimestamp;){let ret=execEditLength();if(ret)return ret}}addToPath(path,added,removed,oldPosInc,options){let last=path.lastComponent;return last&&!options.oneChangePerToken&&last.added===added&&last.removed===removed?{oldPos:path.oldPos+oldPosInc,lastComponent:{count:last.count+1,added,removed,previousComponent:last.previousComponent}}:{oldPos:path.oldPos+oldPosInc,lastComponent:{count:1,added,removed,previousComponent:last}}}extractCommon(basePath,newTokens,oldTokens,k3,options){let newLen=newTokens.length,oldLen=oldTokens.length,oldPos=basePath.oldPos,newPos=oldPos-k3,commonCount=0;for(;newPos+1<newLen&&oldPos+1<oldLen&&this.equals(oldTokens[oldPos+1],newTokens[newPos+1],options);)newPos++,oldPos++,commonCount++,options.oneChangePerToken&&(basePath.lastComponent={count:1,previousComponent:basePath.lastComponent,added:!1,removed:!1});return commonCount&&!options.oneChangePerToken&&(basePath.lastComponent={count:commonCount,previousComponent:basePath.lastComponent,added:!1,removed:!1}),basePath.oldPos=oldPos,newPos}equals(left,right,options){return options.comparator?options.comparator(left,right):left===right}normalizeToken(token,options){return options.ignoreCase&&typeof token=="string"?token.toLowerCase():token}buildDiscardPlan(oldTokens,newTokens,oldNormalized,newNormalized,options){if(options.comparator||this.equals!==_Diff.prototype.equals)return;let minLen=Math.min(oldNormalized.length,newNormalized.length),prefixLen=0;for(;prefixLen<minLen&&oldNormalized[prefixLen]===newNormalized[prefixLen];)prefixLen++;let oldValues=new Set;for(let i3=prefixLen;i3<oldNormalized.length;i3++)oldValues.add(oldNormalized[i3]);let newValues=new Set;for(let i3=prefixLen;i3<newNormalized.length;i3++)newValues.add(newNormalized[i3]);function buildSkeleton(norm,otherValues){let skNorm=[],skToOrig=[];for(let i3=prefixLen;i3<norm.length;i3++)!Number.isNaN(norm[i3])&&otherValues.has(norm[i3])&&(skNorm.push(norm[i3]),skToOrig.push(i3));return{skNorm,skToOrig}}let oldS=buildSkeleton(oldNormalized,newValues),newS=buildSkeleton(newNormalized,oldValues);return{prefixLen,discard:{oldSkNorm:oldS.skNorm,newSkNorm:newS.skNorm,oldSkToOrig:oldS.skToOrig,newSkToOrig:newS.skToOrig,discardedOld:oldNormalized.length-prefixLen-oldS.skNorm.length,discardedNew:newNormalized.length-prefixLen-newS.skNorm.length}}}expandDiscarded(components,plan,options){let{prefixLen,discard}=plan,endOld=prefixLen+discard.discardedOld+discard.oldSkNorm.length,endNew=prefixLen+discard.discardedNew+discard.newSkNorm.length,out=[];function emit(count,added,removed){if(options.oneChangePerToken)for(let i3=0;i3<count;i3++)out.push({added,removed,count:1});else count&&out.push({added,removed,count})}emit(prefixLen,!1,!1);let skOld=0,skNew=0,oldGapStart=prefixLen,newGapStart=prefixLen;for(let component of components)if(component.added)skNew+=component.count;else if(component.removed)skOld+=component.count;else{let equalCount=0;for(let i3=0;i3<component.count;i3++){let oldGapEnd=discard.oldSkToOrig[skOld++],newGapEnd=discard.newSkToOrig[skNew++];(oldGapEnd!==oldGapStart||newGapEnd!==newGapStart)&&(emit(equalCount,!1,!1),equalCount=0,emit(oldGapEnd-oldGapStart,!1,!0),emit(newGapEnd-newGapStart,!0,!1)),equalCount++,oldGapStart=oldGapEnd+1,newGapStart=newGapEnd+1}emit(equalCount,!1,!1)}return emit(endOld-oldGapStart,!1,!0),emit(endNew-newGapStart,!0,!1),out}removeEmpty(array){let ret=[];for(let i3=0;i3<array.length;i3++)array[i3]&&ret.push(array[i3]);return ret}castInput(value,options){return value}tokenize(value,options){return Array.from(value)}join(chars){return chars.join("")}postProcess(changeObjects,options){return changeObjects}get useLongestToken(){return!1}buildValues(components,newTokens,oldTokens){let componentLen=components.length,componentPos=0,newPos=0,oldPos=0;for(;componentPos<componentLen;componentPos++){let component=components[componentPos];if(component.removed)component.value=this.join(oldTokens.slice(oldPos,oldPos+component.count)),oldPos+=component.count;else{if(!component.added&&this.useLongestToken){let value=newTokens.slice(newPos,newPos+component.count);value=value.map(function(value2,i3){let oldValue=oldTokens[oldPos+i3];return oldValue.length>value2.length?oldValue:value2}),component.value=this.join(value)}else component.value=this.join(newTokens.slice(newPos,newPos+component.count));newPos+=component.count,component.added||(oldPos+=component.count)}}return components}};var ArrayDiff=class extends Diff{tokenize(value){return value.slice()}join(value){return value}removeEmpty(value){return value}},arrayDiff=new ArrayDiff;function diffArrays(oldArr,newArr,options){return arrayDiff.diff(oldArr,newArr,options)}var HUNK=/^@@ -(\d+)(?:,(\d+))? \+(\d+)(?:,(\d+))? @@/,WORD=/\d+\.\d+|[\p{L}\p{N}_]+|\s+|./gsu,MOST_COMPARED=1e4,LONGEST_MARKED=1e3;function sectionsOf(source){let sections=[],open=(name,sides)=>{let section={name,sides,hunks:[],added:0,removed:0};return sections.push(section),section},at={before:1,after:1,beforeEnd:0,afterEnd:0};for(let k3=0;k3<source.length;k3++){let text2=source[k3]??"",inHunk=at.before<at.beforeEnd||at.after<at.afterEnd;if(!inHunk&&text2.startsWith("--- ")&&source[k3+1]?.startsWith("+++ ")){let[one,two]=[pathOf(text2),pathOf(source[++k3]??"")];open(two.name||one.name,[one.side,two.side]),Object.assign(at,{before:1,after:1,beforeEnd:0,afterEnd:0});continue}let section=sections.at(-1)??open("",["",""]),header=inHunk?null:HUNK.exec(text2);if(header){let[before,after]=[Number(header[1]),Number(header[3])];section.hunks.push({lines:[],skipped:Math.max(0,before-at.before)});let ends={beforeEnd:before+Number(header[2]??1),afterEnd:after+Number(header[4]??1)};Object.assign(at,{before,after,...ends});continue}let sign=text2[0]==="+"||text2[0]==="-"?text2[0]:" ",line={sign,text:text2[0]===sign?text2.slice(1):text2};sign!=="+"&&(line.before=at.before++),sign!=="-"&&(line.after=at.after++),sign==="+"&&section.added++,sign==="-"&&section.removed++,section.hunks.length||section.hunks.push({lines:[],skipped:0}),section.hunks.at(-1)?.lines.push(line)}return sections}function pathOf(header){let[side="",...name]=header.slice(4).split("/");return header.slice(4)==="/dev/null"?{side:"",name:""}:{side,name:name.join("/")}}function rowsOf(lines){let rows=[],beside=(left,right)=>{for(let k3=0;k3<Math.max(left.length,right.length);k3++)rows.push([left[k3],right[k3]])},removed=[],added=[],endBlock=()=>{let[i3,j3]=[0,0];for(let[one,two]of partners(removed,added)){beside(removed.slice(i3,one),added.slice(j3,two));let[left,right]=[removed[one],added[two]];left&&right&&([left.partner,right.partner]=[right,left]),rows.push([left,right]),[i3,j3]=[one+1,two+1]}beside(removed.slice(i3),added.slice(j3)),[removed,added]=[[],[]]};for(let line of lines)line.sign===" "?(endBlock(),rows.push([line,line])):(line.sign==="-"?removed:added).push(line);return endBlock(),rows}function partners(removed,added){if(!removed.length||!added.length)return[];let[left=[],right=[]]=[removed,added].map(side=>side.map(line=>wordsOf(line.text)));if(left.length*right.length>MOST_COMPARED)return left.flatMap((words,k3)=>areAlike(words,right[k3]??new Set)?[[k3,k3]]:[]);let found=[],[i3,j3]=[0,0];for(let change of diffArrays(left,right,{comparator:areAlike}))if(change.removed)i3+=change.count;else if(change.added)j3+=change.count;else for(let n3=0;n3<change.count;n3++)found.push([i3++,j3++]);return found}var wordsOf=text2=>new Set(text2.match(/[\p{L}\p{N}_]+/gu));function areAlike(one,two){let shared=[...one].filter(word=>two.has(word)).length;return shared>0&&2*shared>=Math.min(one.size,two.size)&&5*shared>=Math.max(one.size,two.size)}function changedWords({sign,text:text2,partner}){if(!partner||Math.max(text2.length,partner.text.length)>LONGEST_MARKED)return[];let[own=[],other=[]]=[text2,partner.text].map(each=>[...each.match(WORD)??[]]),changes=sign==="-"?diffArrays(own,other):diffArrays(other,own),spans=[],at=0;for(let{value:words,added,removed}of changes){let value=words.join("");if(sign==="-"?added:removed)continue;let last=spans.at(-1);(added||removed)&&last&&/^\W{0,2}$/.test(text2.slice(last[1],at))?last[1]=at+value.length:(added||removed)&&spans.push([at,at+value.length]),at+=value.length}return spans}var import_core=__toESM(require_core(),1);var core_default=import_core.default;function python(hljs){let regex=hljs.regex,IDENT_RE=/[\p{XID_Start}_]\p{XID_Continue}*/u,RESERVED_WORDS=["and","as","assert","async","await","break","case","class","continue","def","del","elif","else","except","finally","for","from","global","if","import","in","is","lambda","lazy","match","nonlocal|10","not","or","pass","raise","return","try","while","with","yield"],KEYWORDS={$pattern:/[A-Za-z]\w+|__\w+__/,keyword:RESERVED_WORDS,built_in:["__import__","abs","aiter","all","anext","any","ascii","bin","bool","breakpoint","bytearray","bytes","callable","chr","classmethod","compile","complex","delattr","dict","dir","divmod","enumerate","eval","exec","filter","float","format","frozendict","frozenset","getattr","globals","hasattr","hash","help","hex","id","input","int","isinstance","issubclass","iter","len","list","locals","map","max","memoryview","min","next","object","oct","open","ord","pow","print","property","range","repr","reversed","round","sentinel","set","setattr","slice","sorted","staticmethod","str","sum","super","tuple","type","vars","zip"],literal:["__debug__","Ellipsis","False","None","NotImplemented","True"],type:["Any","Callable","Coroutine","Dict","List","Literal","Generic","Optional","Sequence","Set","Tuple","Type","Union"]},PROMPT={className:"meta",begin:/^(>>>|\.\.\.) /},SUBST={className:"subst",begin:/\{/,end:/\}/,keywords:KEYWORDS,illegal:/#/},LITERAL_BRACKET={begin:/\{\{/,relevance:0},STRING={className:"string",contains:[hljs.BACKSLASH_ESCAPE],variants:[{begin:/([uU]|[bB]|[rR]|[bB][rR]|[rR][bB])?'''/,end:/'''/,contains:[hljs.BACKSLASH_ESCAPE,PROMPT],relevance:10},{begin:/([uU]|[bB]|[rR]|[bB][rR]|[rR][bB])?"""/,end:/"""/,contains:[hljs.BACKSLASH_ESCAPE,PROMPT],relevance:10},{begin:/([fFtT][rR]|[rR][fFtT]|[fFtT])'''/,end:/'''/,contains:[hljs.BACKSLASH_ESCAPE,PROMPT,LITERAL_BRACKET,SUBST]},{begin:/([fFtT][rR]|[rR][fFtT]|[fFtT])"""/,end:/"""/,contains:[hljs.BACKSLASH_ESCAPE,PROMPT,LITERAL_BRACKET,SUBST]},{begin:/([uU]|[rR])'/,end:/'/,relevance:10},{begin:/([uU]|[rR])"/,end:/"/,relevance:10},{begin:/([bB]|[bB][rR]|[rR][bB])'/,end:/'/},{begin:/([bB]|[bB][rR]|[rR][bB])"/,end:/"/},{begin:/([fFtT][rR]|[rR][fFtT]|[fFtT])'/,end:/'/,contains:[hljs.BACKSLASH_ESCAPE,LITERAL_BRACKET,SUBST]},{begin:/([fFtT][rR]|[rR][fFtT]|[fFtT])"/,end:/"/,contains:[hljs.BACKSLASH_ESCAPE,LITERAL_BRACKET,SUBST]},hljs.APOS_STRING_MODE,hljs.QUOTE_STRING_MODE]},digitpart="[0-9](_?[0-9])*",pointfloat=`(\\b(${digitpart}))?\\.(${digitpart})|\\b(${digitpart})\\.`,lookahead=`\\b|${RESERVED_WORDS.join("|")}`,NUMBER3={className:"number",relevance:0,variants:[{begin:`(\\b(${digitpart})|(${pointfloat}))[eE][+-]?(${digitpart})[jJ]?(?=${lookahead})`},{begin:`(${pointfloat})[jJ]?`},{begin:`\\b([1-9](_?[0-9])*|0+(_?0)*)[lLjJ]?(?=${lookahead})`},{begin:`\\b0[bB](_?[01])+[lL]?(?=${lookahead})`},{begin:`\\b0[oO](_?[0-7])+[lL]?(?=${lookahead})`},{begin:`\\b0[xX](_?[0-9a-fA-F])+[lL]?(?=${lookahead})`},{begin:`\\b(${digitpart})[jJ](?=${lookahead})`}]},COMMENT_TYPE={className:"comment",begin:regex.lookahead(/# type:/),end:/$/,keywords:KEYWORDS,contains:[{begin:/# type:/},{begin:/#/,end:/\b\B/,endsWithParent:!0}]},PARAMS={className:"params",variants:[{className:"",begin:/\(\s*\)/,skip:!0},{begin:/\(/,end:/\)/,excludeBegin:!0,excludeEnd:!0,keywords:KEYWORDS,contains:["self",PROMPT,NUMBER3,STRING,hljs.HASH_COMMENT_MODE]}]};return SUBST.contains=[STRING,NUMBER3,PROMPT],{name:"Python",aliases:["py","gyp","ipython"],unicodeRegex:!0,keywords:KEYWORDS,illegal:/(<\/|\?)|=>/,contains:[PROMPT,NUMBER3,{scope:"variable.language",match:/\bself\b/},{beginKeywords:"if",relevance:0},{match:/\bor\b/,scope:"keyword"},STRING,COMMENT_TYPE,hljs.HASH_COMMENT_MODE,{match:[/\bdef/,/\s+/,IDENT_RE],scope:{1:"keyword",3:"title.function"},contains:[PARAMS]},{variants:[{match:[/\bclass/,/\s+/,IDENT_RE,/\s*/,/\(\s*/,IDENT_RE,/\s*\)/]},{match:[/\bclass/,/\s+/,IDENT_RE]}],scope:{1:"keyword",3:"title.class",6:"title.class.inherited"}},{className:"meta",begin:/^[\t ]*@/,end:/(?=#)|$/,contains:[NUMBER3,PARAMS,STRING]}]}}var LONGEST_LINE=2e3,MARKUP=/<span class="hljs-(\w+)[^"]*">|<span[^>]*>|<\/span>|\n|&#?\w+;|[^<&\n]+/g;core_default.registerLanguage("python",python);var known=new WeakMap;function tokensOf(line,hunk){if(!known.has(line)){let side=hunk.lines.filter(({sign})=>sign!==(line.sign==="-"?"+":"-")),found=highlighted(side.map(({text:text2})=>text2.length>LONGEST_LINE?"":text2).join(`
`));side.forEach((each,k3)=>known.set(each,found[k3]??[]))}return known.get(line)??[]}function highlighted(code){let lines=[[]],open=[],at=0;for(let[part,kind=""]of core_default.highlight(code,{language:"python"}).value.matchAll(MARKUP))if(part==="</span>")open.pop();else if(part[0]==="<")open.push(kind);else if(part===`
`)lines.push([]),at=0;else{let start=at;at+=part[0]==="&"?1:part.length;let inner=open.at(-1);inner&&lines.at(-1)?.push({span:[start,at],kind:inner})}return lines}var LONG=60,CHUNK=40,SPLIT_POSSIBLE=640,SPLIT_BY_DEFAULT=900,KINDS={"+":"added","-":"removed"," ":"same"};function Diff2({of:{source,unseen}}){let box2=A2(null),width=useSize(box2)?.width,[chosen,choose]=d2(),text2=T2(()=>source?.join(`
`),[source]),sections=T2(()=>sectionsOf(source??[]),[text2]),maySplit=(width??0)>=SPLIT_POSSIBLE&&sections.some(hasTwoSides),layout=maySplit?chosen??((width??0)>=SPLIT_BY_DEFAULT?"split":"unified"):"unified",drawn4=T2(()=>width!==void 0&&sections.map((section,k3)=>u3(File,{section,layout,isFirst:k3===0},k3)),[sections,layout,width===void 0]),isLong=source!==null&&source.length>LONG,skip=()=>[...box2.current?.querySelectorAll(".diff-row")??[]].at(-1)?.scrollIntoView({block:"center"});return u3("div",{class:"hx-part diff",ref:box2,role:"group","aria-label":"Diff",children:[source===null&&u3("p",{class:"bad",role:"alert",children:"The diff has not arrived. Reload the page."}),(maySplit||isLong)&&u3("div",{class:"diff-bar",children:[u3("span",{class:"dim",children:[sections.slice(0,5).map(({name})=>name).join(", "),sections.length>5&&` and ${sections.length-5} more`]}),isLong&&u3("button",{type:"button",class:"link",onClick:skip,children:[counted(source.length,"line"),": go to the end"]}),maySplit&&u3(Choice,{label:"Layout of the diff",options:LAYOUTS,value:layout,pick:choose})]}),drawn4,unseen.map(sentence=>u3("p",{class:"bad unseen",children:sentence},sentence))]})}var LAYOUTS=[["split","Split"],["unified","Unified"]],hasTwoSides=({sides})=>sides.every(Boolean);function File({section,layout,isFirst}){let{name,sides,hunks,added,removed}=section,split=layout==="split"&&hasTwoSides(section);return u3("div",{class:`diff-file ${split?"split":"unified"}`,children:[u3("div",{class:"diff-head",children:[u3("b",{children:name}),added>0&&u3("span",{class:"ok",children:["+",added]}),removed>0&&u3("span",{class:"bad",children:["\u2212",removed]}),u3("span",{class:"dim",children:hasTwoSides(section)?sides.join(" \u2192 "):sides[0]?"removed":sides[1]&&"new"})]}),hunks.map((hunk,k3)=>{let paired=rowsOf(hunk.lines),rows=split?paired:hunk.lines.map(line=>[line]),chunks=Array.from({length:Math.ceil(rows.length/CHUNK)},(_3,n3)=>n3*CHUNK);return[hunk.skipped>0&&u3("div",{class:"diff-gap",children:counted(hunk.skipped,"unchanged line")}),chunks.map(start=>u3(Chunk,{rows:rows.slice(start,start+CHUNK),hunk,isFirst:isFirst&&k3+start===0},`${k3} ${start}`))]})]})}function Chunk({rows,hunk,isFirst}){let box2=A2(null),seen=useSeen(box2,isFirst);return u3("div",{class:"diff-chunk",ref:box2,children:rows.map(row=>u3("div",{class:"diff-row",children:row.map((line,side)=>line?u3("div",{class:`diff-line ${KINDS[line.sign]}`,"data-number":row.length===2&&side===0?line.before:line.after??line.before,children:[u3("i",{children:line.sign}),u3("code",{style:{"--indent":indentOf(line)},children:seen?coloured(line,hunk):line.text})]}):u3("div",{class:"diff-line none"}))}))})}var indentOf=({text:text2})=>`${Math.min(12,Math.max(0,text2.search(/\S/)))+2}ch`;function coloured(line,hunk){let tokens=tokensOf(line,hunk),marks=changedWords(line),cuts=[...new Set([0,line.text.length,...marks.flat(),...tokens.flatMap(({span})=>span)])].sort((a3,b2)=>a3-b2);return cuts.slice(0,-1).map((start,k3)=>{let text2=line.text.slice(start,cuts[k3+1]),kind=tokens.find(({span})=>span[0]<=start&&start<span[1])?.kind;return marks.some(([from,to])=>from<=start&&start<to)?u3("mark",{children:text2}):kind?u3("span",{class:`py-${kind}`,children:text2}):text2})}var VERDICTS={better:{Icon:Check,word:"Better",tone:"ok"},worse:{Icon:X2,word:"Worse",tone:"bad"},unclear:{Icon:Equal,word:"Unclear",tone:"warn"},unchecked:{Icon:CircleQuestionMark,word:"Unchecked",tone:"warn"}};function Verdict({of,prefix=""}){let{Icon:Icon3,word,tone}=VERDICTS[of];return u3(Badge,{tone,children:[u3(Icon3,{size:13,"aria-hidden":"true"}),prefix,word]})}function Evidence({of}){let{holdout,objective}=of,times=of.holdout_uses===1?"once":`${of.holdout_uses} times`,chosen=`${of.is_best?"Best":"One"} of ${of.tried.toLocaleString("en")}`,why=of.why&&`${of.verdict==="unclear"?"Unclear":"No verdict"}: ${of.why}`,basis=[...of.basis,of.isolated?"Isolated: the objective got only plain data from changed code. Check the diff for leaks.":""].join(" ").trim();return u3("div",{class:"evidence",role:"group","aria-label":"Evidence",children:[u3("div",{class:"measures",children:[u3("div",{children:[u3("p",{children:[u3(Verdict,{of:of.verdict})," ",u3("b",{children:"Holdout"})," ",holdout&&u3("code",{children:holdout.name})]}),holdout?u3(Change,{of:holdout}):u3("p",{class:"change dim",children:"none"}),holdout&&u3("p",{class:"dim",children:["Used ",times," so far, by the run and its studies"]})]}),u3(Interval,{of}),u3("div",{children:[u3("p",{children:[u3("b",{children:"Objective"})," ",u3("code",{children:objective.name})]}),u3(Change,{of:objective}),u3("p",{class:"dim",children:[chosen,of.tried>1&&", so probably too optimistic"]})]})]}),u3(Doubts,{texts:[why,...of.doubts,...of.setbacks].filter(Boolean)}),of.side_effects.length>0&&u3("p",{class:"side-effects",children:of.side_effects.map(({name,before,after})=>u3("span",{children:[u3("span",{class:"dim",children:name})," ",u3(Figure,{text:before})," \u2192 ",u3(Figure,{text:after})]},name))}),basis&&u3("p",{class:"dim basis",children:u3(Prose,{text:basis})})]})}var Change=({of})=>u3("p",{class:"change",children:[u3("span",{class:"dim",children:[u3(Figure,{text:of.before_text})," \u2192"]})," ",u3("strong",{children:u3(Figure,{text:of.after_text})})," ",u3(Figure,{text:of.share,tone:`share ${of.tone}`})," ",u3("small",{class:"dim",children:whichIsBetter(of.best)})]});function Interval({of:{interval,interval_text:texts,holdout,confidence,verdict}}){if(!interval||!texts||!holdout)return null;let[low,high]=interval,room=.45*(Math.max(high,0)-Math.min(low,0))||1,from=Math.min(low,-room),at=value=>`${2+96*(value-from)/(Math.max(high,room)-from)}%`,[left,right]=holdout.best==="min"?["better","worse"]:["worse","better"];return u3("div",{children:[u3("p",{children:u3("b",{children:"Change on the holdout"})}),u3("svg",{class:"interval","aria-hidden":"true",children:[u3("line",{class:"axis",x1:"0",x2:"100%",y1:"11",y2:"11"}),u3("line",{class:"zero",x1:at(0),x2:at(0),y1:"1",y2:"21"}),u3("line",{class:`range ${VERDICTS[verdict].tone}`,x1:at(low),x2:at(high),y1:"11",y2:"11"}),u3("text",{class:"left",x:at(0),dx:"-10",y:"33",children:["\u2190 ",left]}),u3("text",{class:"middle",x:at(0),y:"33",children:"0"}),u3("text",{x:at(0),dx:"10",y:"33",children:[right," \u2192"]})]}),u3("p",{class:"dim",children:[u3(Figure,{text:confidence})," interval: ",u3(Figure,{text:texts[0]})," to ",u3(Figure,{text:texts[1]})]})]})}var Terms=({of,title})=>u3("div",{class:"terms",role:"group","aria-label":"Terms of the study",children:[title&&u3("b",{children:title}),u3("ul",{class:"allows",children:of.allows.map(line=>u3("li",{children:line},line))}),u3(Doubts,{texts:of.doubts})]});var TONES={"+":"ok","-":"bad","~":"warn"},OUTCOMES={APPLIED:"\u2713 Applied",REJECTED:"\u2715 Rejected",EXPIRED:"\u2715 Refused: no decision in time",WITHDRAWN:"\u2013 Withdrawn",CONFLICTED:"\u2715 In conflict with another change",SUPERSEDED:"\u2013 Superseded",APPROVED:"\u2713 Approved"},CHOICES={approve:["\u2713 approves","ok"],reject:["\u2715 rejects","bad"],request_changes:["asks for changes","warn"],abstain:["abstains","dim"],absent:["did not answer","dim"],sealed:["has voted (sealed)","dim"]};function outcomeOf({state,decided_by:by}){return(OUTCOMES[state]??"Open")+(by&&by!=="checks"&&state!=="EXPIRED"?` by ${by}`:"")}var Waits=({card})=>card.waits?u3(Badge,{tone:card.needs_you?"warn":"",children:card.waits}):null;function Lost({card:{lost,live}}){if(!lost)return u3("span",{children:"none"});let seconds=lost.since.reduce((sum,at)=>sum+Math.max(0,now()-at),lost.seconds),grows=live&&lost.since.length>0;return u3(S,{children:[u3("b",{class:grows||seconds>=1?"bad":"",children:[duration(seconds),grows&&", growing"]})," ",u3("span",{class:"dim",children:lost.nodes.join(", ")})]})}var Facts=({card})=>card.terms?null:u3("div",{class:"effects",children:[card.handover&&u3("p",{children:card.handover}),u3("dl",{class:"consequences",children:[u3("div",{children:[u3("dt",{children:"Work thrown away"}),u3("dd",{children:u3(Lost,{card})})]}),card.facts.map(({label,text:text2,tone})=>u3("div",{children:[u3("dt",{children:label}),u3("dd",{class:tone,children:text2})]},label))]})]}),Scores=({card:{evidence,objective}})=>evidence&&u3(Evidence,{of:objective?.warns?{...evidence,doubts:[objective.text,...evidence.doubts]}:evidence}),Objective=({card:{objective,evidence}})=>objective&&!evidence?u3("p",{class:objective.warns?"bad objective":"dim",children:objective.text}):null,Notes=({texts,tone})=>u3(S,{children:texts.map(text2=>u3("p",{class:tone,children:text2}))}),Since=({card})=>card.since.length?u3("details",{children:[u3("summary",{children:"Changes since the last revision"}),u3(Diff2,{of:{source:card.since,unseen:[]}})]}):null,Changes=({lines})=>lines.length?u3("pre",{class:"hx-part changes",tabIndex:0,children:lines.map(line=>u3("div",{class:TONES[line.charAt(0)]??"",children:line}))}):null;function Votes({card}){let{share}=card;return u3("div",{class:"votes",children:[card.ballots.map(ballot=>u3(Vote,{of:ballot},ballot.voter)),u3("p",{class:"dim",children:[u3(Waits,{card})," ",card.progress]}),share&&!card.decided_at&&u3("div",{class:"tally",role:"img","aria-label":`${share.yes.toFixed(2)} for, ${share.no.toFixed(2)} against, ${share.needed.toFixed(2)} needed`,children:[u3("i",{class:"yes",style:{width:`${share.yes*100}%`}}),u3("i",{class:"no",style:{width:`${share.no*100}%`}}),u3("i",{class:"tick",style:{left:`${share.needed*100}%`}})]})]})}function Vote({of:{voter,person,choice,trust,reason,limits}}){let[words,tone]=CHOICES[choice]??[choice,"dim"];return u3("div",{class:"vote",children:[u3(person?User:Bot,{size:16,role:"img","aria-label":person?"person":"agent"}),u3("span",{children:[u3("b",{children:voter})," ",u3("span",{class:tone,children:words}),limits&&u3("span",{class:"dim",children:[", ",limits]})]}),u3("span",{class:"dim",children:trust!==null?`trust ${trust.toFixed(2)}`:person?"":"advice"}),reason&&u3("p",{children:reason})]})}function Checks({card:{checks,whole}}){let passed=checks.filter(({ok})=>ok).map(({text:text2})=>`\u2713 ${text2}`);return u3(S,{children:[u3(Notes,{texts:checks.filter(({ok})=>!ok).map(({text:text2})=>`\u2715 ${text2}`),tone:"bad"}),passed.length>0&&u3("details",{children:[u3("summary",{children:["\u2713 ",counted(passed.length,"check")," passed"]}),u3(Notes,{texts:passed,tone:""})]}),whole&&u3("details",{children:[u3("summary",{children:["Show full text (",counted(whole.length,"character"),")"]}),u3("pre",{class:"whole",tabIndex:0,children:whole})]})]})}var FEW_COLUMNS=5;function content(cell=""){if(typeof cell=="string"||!("text"in cell))return cell;let{text:text2,tone,note,details}=cell;return[details?u3("details",{children:[u3("summary",{class:tone,children:text2}),details.map(line=>u3("div",{class:line.tone,children:line.text}))]}):u3("span",{class:tone,children:text2}),note&&u3("div",{class:`note ${note.tone}`,children:note.text})]}function Sheet({label,heads,rows,numbers=[]}){let columns=heads.map((head,k3)=>({head,kind:numbers.includes(head)?"number":void 0,cell:row=>content(row[k3])}));return rows.length?u3(Table,{label,columns,rows,look:heads.length>FEW_COLUMNS?"sheet stacks":"sheet"}):null}function GraphPicture({svg,label}){return svg?m2`<div
    class="pic"
    tabindex="0"
    role="img"
    aria-label=${label}
    dangerouslySetInnerHTML=${{__html:svg}}
  />`:m2`<p class="dim">Too large to draw.</p>`}function drawn({number,about:about2,svg}){return m2`<div>
    <h3>v${number}</h3>
    <p class="dim">${about2}</p>
    <${GraphPicture} svg=${svg} label=${`The graph of version ${number}`} />
  </div>`}function SideBySide({pair}){return m2`<div class="sides versions">${pair.sides.map(drawn)}</div>
    <${Changes} lines=${pair.changes} />`}function isVisible({kind,metrics,curves}){return kind==="text"&&Object.keys(metrics).length===0||["table","image","chart"].includes(kind)||Object.keys(curves).length>0}function difference({before,after}){return typeof before!="number"||typeof after!="number"?"":`${after>before?"+":after<before?"\u2212":""}${short(Math.abs(after-before))}`}function Values({title,head,names,changes}){if(changes.length===0)return null;let numbers=[...names,"difference"],rows=changes.map(one=>[one.node,one.name,short(one.before??"\u2013"),short(one.after??"\u2013"),difference(one)]);return m2`<h3>${title}</h3>
    <${Sheet} label=${title} heads=${["node",head,...numbers]} rows=${rows} numbers=${numbers} />`}function Results({node,shown,names}){let side=(result,k3)=>m2`<div>
      <p class="dim">${names[k3]}</p>
      ${isVisible(result)?m2`<${Preview} shown=${{...result,metrics:{}}} />`:m2`<p class="dim">no result</p>`}
    </div>`;return m2`<section class="sides">
    <h4>${node}</h4>
    ${shown.map(side)}
  </section>`}function Found({data:{one,two,names,metrics,params,previews,graph,picture,diff:diff2}}){let hasDiff=!!(diff2?.source?.length||diff2?.unseen.length);if(!hasDiff&&[metrics,params,graph,previews].every(found=>found.length===0))return m2`<${Empty}>${one===two?"Choose two versions or runs.":"They do not differ."}<//>`;let results=previews.filter(each=>each.shown.some(isVisible));return[m2`<${Values} title="Metrics" head="metric" names=${names} changes=${metrics} />`,m2`<${Values} title="Parameters" head="parameter" names=${names} changes=${params} />`,hasDiff&&m2`<h3>Diff</h3>
        <${Diff2} of=${diff2} />`,results.length>0&&m2`<h3>Results</h3>`,results.map(each=>m2`<${Results} key=${each.node} ...${each} names=${names} />`),graph.length>0&&m2`<h3>Graph</h3>`,graph.length>0&&(picture?m2`<${SideBySide} pair=${picture} />`:m2`<${Changes} lines=${graph} />`)]}function Side({label,value,versions,runs,pick}){let option=name=>m2`<option key=${name} value=${name}>${name.replace(/^(run|node):/,"")}</option>`;return m2`<select aria-label=${label} value=${value} onChange=${event=>pick(event.currentTarget.value)}>
    <optgroup label="Versions">${versions.map(option)}</optgroup>
    <optgroup label="Runs">${runs.map(option)}</optgroup>
    ${![...versions,...runs].includes(value)&&option(value)}
  </select>`}function Compare({data,run,nav,go}){let{one,two,error}=data,versions=run?.versions.map(({number})=>`v${number}`)??[],options={versions,runs:nav.runs.map(name=>`run:${name}`)},pickOne=side=>go({sides:[side,two]}),pickTwo=side=>go({sides:[one,side]}),isAlone=versions.length===1&&one===two,found=isAlone?m2`<${Empty}>This run has only one version. Each applied change makes another.<//>`:m2`<${Found} data=${data} />`;return m2`<main class="page">
    <header>
      <h2>Compare</h2>
      ${(!isAlone||nav.runs.length>1)&&m2`<${Side} label="Compare" value=${one} ...${options} pick=${pickOne} />
          <span class="dim">with</span>
          <${Side} label="with" value=${two} ...${options} pick=${pickTwo} />`}
    </header>
    ${error?m2`<p class="bad">${error}</p>`:found}
  </main>`}var isDecided=card=>!["DRAFT","CHECKING","OPEN","APPROVED"].includes(card.state),mayAct=card=>!!card.live&&!card.barred,mayProposeAgain=card=>mayAct(card)&&["REJECTED","EXPIRED","WITHDRAWN"].includes(card.state);function useDeciding(card,acts){useClock(!!card.live&&(card.deadline!==null||!!card.lost?.since.length));let action=useAction(acts),[reason,setReason]=d2(""),[limit,setLimit]=d2(""),[left,setLeft]=d2([]),[values,setValues]=d2([]);return{...action,reason,setReason,limit,setLimit,left,setLeft,values,setValues,decide:choice=>{if(choice==="request_changes"&&!reason.trim())return action.say("Say in the text field what should change.");let limits=choice==="approve"&&limit!==""?{most_lost:limit}:{},{id:proposal,seen,renewable:renew}=card;return action.send({act:"vote",proposal,choice,reason,seen,renew,...limits})},proposeEdit:()=>{let kept=(card.added?.rows??[]).map(({node})=>node).filter(node=>!left.includes(node));return action.send({act:"edit",proposal:card.id,reason,kept,values})}}}function Approve({card,deciding,primary=!0}){let edited=deciding.left.length>0||deciding.values.length>0;return u3("button",{type:"button",class:primary?"primary":"","data-act":"approve",disabled:deciding.busy||!card.source,onClick:()=>edited?deciding.proposeEdit():deciding.decide("approve"),children:edited?"Propose this edit":card.renewable?"Renew and approve":"Approve"})}var Reject=({deciding})=>u3("button",{type:"button","data-act":"reject",disabled:deciding.busy,onClick:()=>deciding.decide("reject"),children:"Reject"}),ProposeAgain=({card,deciding})=>u3("button",{type:"button",disabled:deciding.busy||!card.source,onClick:()=>deciding.send({act:"again",proposal:card.id}),children:"Propose again"});function Buttons({card,deciding}){let{busy,decide,send}=deciding;return card.barred?u3(Barred,{why:card.barred}):u3(S,{children:[u3("input",{class:"reason",placeholder:`reason (goes to ${card.by})`,"aria-label":"Reason",value:deciding.reason,onInput:event=>deciding.setReason(event.currentTarget.value)}),u3(Approve,{card,deciding}),u3(Reject,{deciding}),u3("button",{type:"button","data-act":"request_changes",disabled:busy,onClick:()=>decide("request_changes"),children:"Ask for changes"}),card.needs_you&&card.runs.length>0&&!card.tried&&!card.evidence&&u3("button",{type:"button",disabled:busy||!card.source,title:"Run the proposed nodes once before you decide; the results are used if it is approved",onClick:()=>send({act:"try",proposal:card.id,seen:card.seen}),children:"Try it"}),u3(Said,{text:deciding.said})]})}var Limit=({card,deciding})=>mayAct(card)&&card.lost&&!card.evidence?u3("label",{class:"limit dim",children:["Approve only if at most"," ",u3("input",{type:"number",min:"0",value:deciding.limit,onInput:event=>deciding.setLimit(event.currentTarget.value)})," ","s of work are thrown away"]}):null;function Parameters({card,deciding,table}){let{left,setLeft,values,setValues}=deciding,mayEdit=mayAct(card)&&card.editable,field=(node,key,was)=>{let others=values.filter(value=>value[0]!==node||value[1]!==key),change=text2=>setValues(text2===was?others:[...others,[node,key,text2]]);return u3("input",{"aria-label":`${node}: ${key}`,value:values.find(value=>!others.includes(value))?.[2]??was,size:6,onInput:event=>change(event.currentTarget.value)})},keep=(node,on)=>setLeft(on?left.filter(name2=>name2!==node):[...left,node]),name=({node,sign})=>u3("label",{children:[mayEdit&&u3("input",{type:"checkbox",checked:!left.includes(node),onChange:event=>keep(node,event.currentTarget.checked)})," ",sign," ",node]}),parameter=key=>({head:key,cell:({node,params:{[key]:value}})=>value!==void 0&&mayEdit?field(node,key,value):value});return u3("div",{class:"parameters",children:[u3(Table,{label:"What it changes",caption:["What it changes ",mayEdit&&u3("small",{children:"untick or edit before you approve"})],columns:[{head:"node",cell:name},...table.columns.map(parameter)],rows:table.rows,idOf:({node})=>node}),table.more>0&&u3("p",{class:"dim",children:["and ",table.more," more"]})]})}function Card({card,acts,compact=!1,folded=!1,open}){let deciding=useDeciding(card,acts),Form2=isDecided(card)&&(folded||!card.renewable)?Decided:compact?Compact:Whole;return u3(Form2,{card,deciding,open})}var named=card=>({class:`hx-part card ${card.risk}${card.routine?" routine":""}`,"data-proposal":card.id,tabIndex:-1,"aria-label":`Proposal ${card.id}: ${card.heading}`}),OfStudy=({card})=>u3(S,{children:[u3(Scores,{card}),card.terms&&u3(Terms,{of:card.terms,title:"What an approval allows"})]});function Whole({card,deciding,open}){return u3("article",{...named(card),children:[u3("h3",{children:card.heading}),u3("div",{class:"under",children:[u3("p",{class:"dim about",children:[card.by," \xB7 ",ago(card.at),countdown(card)&&[" \xB7 ",u3("b",{class:"warn",children:countdown(card)})],card.renewable&&" \xB7 expired",open&&[" \xB7 ",u3(Link,{act:open,children:"Review"})]]}),u3(OfStudy,{card}),u3(Notes,{texts:card.thread,tone:"dim"}),u3(Since,{card}),card.reason&&u3("blockquote",{children:card.reason}),u3(Objective,{card}),u3(Notes,{texts:card.standing,tone:"warn"}),u3(Facts,{card}),card.added?.rows.length?u3(Parameters,{card,deciding,table:card.added}):u3(Changes,{lines:card.changes}),u3(Diff2,{of:card}),u3("div",{class:"after",children:[u3(Votes,{card}),u3(Checks,{card}),u3(Limit,{card,deciding}),card.live&&u3("footer",{children:u3(Buttons,{card,deciding})})]})]})]})}function Compact({card,deciding,open}){let leadsOn=!!(card.evidence&&open);return u3("article",{...named(card),children:[u3("div",{class:leadsOn?"compact leads-on":"compact",children:[u3("div",{class:"what",children:[u3("h3",{children:card.heading}),u3("p",{class:"dim",children:[card.by,card.reason&&`: \u201C${card.reason}\u201D`," \xB7 ",card.run," ",u3(Waits,{card})]}),u3(Objective,{card}),u3(OfStudy,{card})]}),u3(Facts,{card}),u3("div",{class:"body",children:[u3(Notes,{texts:card.thread,tone:"dim"}),u3(Notes,{texts:card.standing,tone:"warn"}),!leadsOn&&[u3(Since,{card}),u3(Diff2,{of:card})]]}),u3("div",{class:"deciding",children:[u3("div",{class:"buttons",children:[mayAct(card)&&!leadsOn&&u3(Approve,{card,deciding,primary:card.risk==="low"}),mayAct(card)&&!leadsOn&&u3(Reject,{deciding}),open&&u3("button",{type:"button",class:leadsOn?"leading":"","data-act":"open",onClick:open,children:"Review"})]}),u3("p",{class:"dim",children:card.renewable?`expired, proposed ${ago(card.at)}`:countdown(card)})]})]}),card.live&&card.barred&&u3(Barred,{why:card.barred}),u3(Said,{text:deciding.said})]})}function Decided({card,deciding,open}){let[opened,setOpened]=d2(!1),mayRenew=card.renewable&&card.may_vote;return u3("details",{class:"hx-part decided","data-proposal":card.id,onToggle:event=>setOpened(event.currentTarget.open),children:[u3("summary",{children:[u3("b",{class:card.state==="APPLIED"?"ok":"dim",children:outcomeOf(card)})," ",u3("span",{children:card.heading}),card.receipt&&u3("small",{class:"dim",children:[" ",card.receipt]}),u3(Said,{text:deciding.said})]}),u3("p",{class:"dim",children:[card.by," \xB7 ",ago(card.at),card.why&&` \xB7 ${card.why}`,open&&opened&&[" \xB7 ",u3(Link,{act:open,children:"Review"})]]}),u3(OfStudy,{card}),u3(Notes,{texts:card.thread,tone:"dim"}),opened&&u3(Since,{card}),card.reason&&u3("blockquote",{children:card.reason}),u3(Objective,{card}),u3(Changes,{lines:card.changes}),opened&&u3(Diff2,{of:card}),u3(Votes,{card}),opened&&card.live&&mayRenew&&u3(S,{children:[u3("p",{children:["Work thrown away: ",u3(Lost,{card})]}),u3(Approve,{card,deciding})]}),opened&&!mayRenew&&mayProposeAgain(card)&&u3(ProposeAgain,{card,deciding})]})}function Question({asked,acts}){useClock(asked.deadline!==null);let{said,busy,send}=useAction(acts),answer=value=>send({act:"answer",question:asked.id,value,seen:asked.seen});return u3("article",{class:"hx-part card question","data-question":asked.id,tabIndex:-1,"aria-label":`Question of ${asked.node}`,children:[u3("h3",{children:asked.text}),u3("p",{class:"dim",children:[asked.node," in ",asked.run," asks ",asked.to.join(", ")||"nobody in this run",asked.deadline!==null&&u3("b",{class:"warn",children:[" ","\xB7 \u201C",asked.default,"\u201D counts in ",duration(Math.max(0,asked.deadline-now()))]})]}),u3(Notes,{texts:asked.notes,tone:"warn"}),u3("footer",{children:[asked.barred?u3(Barred,{why:asked.barred}):asked.options.length?asked.options.map(option=>u3("button",{type:"button",disabled:busy,onClick:()=>answer(option),children:option},option)):u3(Form,{example:asked.example,busy,answer}),u3(Said,{text:said})]})]})}function Form({example,busy,answer}){let parsed=example?JSON.parse(example):null,fields=parsed!==null&&typeof parsed=="object"&&!Array.isArray(parsed)?parsed:null,[text2,type]=d2(fields?"":example),[values,fill]=d2(fields??{}),field=(name,value)=>typeof value=="boolean"?u3("input",{type:"checkbox",checked:value,onChange:event=>fill({...values,[name]:event.currentTarget.checked})}):u3("input",{value:typeof value=="string"?value:JSON.stringify(value),onInput:event=>fill({...values,[name]:typed(event.currentTarget.value,fields?.[name])})});return u3("form",{class:"fields",onSubmit:event=>{event.preventDefault(),answer(fields?JSON.stringify(values):text2)},children:[Object.entries(values).map(([name,value])=>u3("label",{children:[u3("span",{children:name})," ",field(name,value)]},name)),!fields&&u3("input",{class:"reason",placeholder:"answer","aria-label":"Answer",value:text2,onInput:event=>type(event.currentTarget.value)}),u3("button",{class:"primary",disabled:busy,children:"Answer"})]})}function typed(text2,example){if(typeof example=="string")return text2;try{return JSON.parse(text2)}catch{return text2}}function Decide({data:{questions,cards:cards2,alike,expired,decided},acts,go}){let[said,say2]=d2(""),together=cards2.filter(card=>alike.includes(card.id)),approveAll=async()=>say2(await acts({act:"vote_all",proposals:together.map(card=>[card.id,card.seen])})),count=cards2.length+questions.length,runs=[...new Set(cards2.map(card=>card.run))].join(", "),oldest=Math.min(...cards2.map(card=>card.at)),drawn4=(card,form)=>m2`<${Card}
      key=${card.id}
      card=${card}
      acts=${acts}
      ...${form}
      open=${()=>go({page:"Review",proposal:card.id})}
    />`,list=[...cards2.map(card=>drawn4(card,{compact:!0})),expired.length>0&&m2`<h3 key="expired">Expired, and still possible</h3>`,...expired.map(card=>drawn4(card,{compact:!0,folded:!card.may_vote})),decided.length>0&&m2`<h3 key="decided">Decided today</h3>`,...decided.map(card=>drawn4(card))],all=`Approve all ${together.length} that only add nodes from the catalog`;return m2`<main class="page">
    <header>
      <h2>
        ${count?`${count} ${count===1?"decision waits":"decisions wait"}`:"Nothing waits for a decision"}
      </h2>
      ${cards2.length>0&&m2`<span class="dim">in ${runs} · oldest ${ago(oldest)}</span>`}
      ${together.length>1&&m2`<button type="button" onClick=${approveAll}>${all}</button>`}
    </header>
    ${said&&m2`<p role="status" class="bad">${said}</p>`}
    ${questions.map(asked=>m2`<${Question} key=${asked.id+asked.seen} asked=${asked} acts=${acts} />`)}
    ${count===0&&m2`<${Empty}>Proposals that need a vote, and questions of nodes, appear here.<//>`} ${list}
  </main>`}function wish({by,text:text2,shown,ago:ago2}){return m2`<p><b>${by}</b> ${text2} ${shown&&m2`<${Chip} text="shown" />`} <span class="dim">${ago2}</span></p>`}function Conflict({conflict:{title,kind,text:text2,sides,choices},choose}){return m2`<article class="conflict" aria-label=${`Conflict: ${title}`}>
    <h4>${title} <${Chip} tone="needs" text=${kind} /></h4>
    <p class="dim">${text2}</p>
    ${sides.map(wish)}
    ${choices.map(({label,diff:diff2})=>diff2&&m2`<h4>${label}</h4>
          <${Diff2} of=${diff2} />`)}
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
  </section>`}function Drafts({data:{drafts},acts}){let[said,say2]=d2(""),choose=acts&&((draft,conflict,choice)=>{acts({act:"choose",draft,conflict,choice}).then(say2)});return m2`<main class="page">
    <h2>Drafts</h2>
    ${drafts.length===0&&m2`<${Empty}>No drafts yet. Create one with lab.draft(name, of=run).<//>`}
    ${said&&m2`<p role="status" class="bad">${said}</p>`}
    ${drafts.map(draft=>m2`<${Draft} key=${draft.name} draft=${draft} choose=${choose} />`)}
  </main>`}var ICONS={Decide:Inbox,Run:Workflow,Studies:FlaskConical,Runs:List,Compare:ArrowLeftRight,Agents:Bot,Workers:Server,Drafts:PencilLine,RUNNING:Play,PAUSED:Pause,SUCCEEDED:Check,FAILED:X2,CANCELLED:Minus,orphaned:Unplug,outdated:RefreshCw,proposal:GitPullRequest,question:MessageCircleQuestionMark};function Icon2({name,size=14}){return m2`<${ICONS[name]} class="icon" size=${size} strokeWidth=${size>16?1.75:2.25} aria-hidden="true" />`}function Agents({data}){return m2`<main class="page">
    <header>
      <h2>Agents</h2>
      <span class="dim">in ${data.run}</span>
    </header>
    <${Sheet} label="Agents" ...${data.agents} />
  </main>`}function Workers({data:{workers,run,work,regions,drain},acts}){let[said,say2]=d2(""),button=worker=>m2`<${Twice}
      key=${worker}
      label=${`Drain ${worker}`}
      again=${`Let ${worker} finish and stop?`}
      act=${async()=>say2(await acts({act:"drain",worker}))}
    />`;return m2`<main class="page">
    <h2>Workers</h2>
    ${workers.rows.length+work.rows.length===0&&m2`<${Empty}>No worker has run a node yet.<//>`}
    <${Sheet} label="Workers" ...${workers} />
    <p class="acts">${drain.map(button)}</p>
    ${said&&m2`<p role="status">${said}</p>`} ${work.rows.length>0&&m2`<h3>Nodes of ${run}</h3>`}
    <${Sheet} label=${`Nodes of ${run}`} ...${work} />
    ${regions.rows.length>0&&m2`<h3>Regions</h3>`}
    <${Sheet} label="Regions" ...${regions} />
  </main>`}var STEPS=1e3,THUMB2=10,APART=64;function marksOf(versions,[first,last],width){let marks=[];for(let version of versions){let x3=THUMB2+(width-2*THUMB2)*Math.max(0,version.at-first)/(last-first),before=marks.at(-1);before&&x3-before.x<APART?before.versions.push(version):marks.push({x:x3,versions:[version]})}return marks}function VersionMark({mark:{x:x3,versions},run,go}){let shown=run.past===null?-1:versions.findIndex(({number})=>number===run.version),next=versions[(shown+1)%versions.length];if(!next)return null;let text2=`v${versions[0]?.number}${versions.length>1?`\u2013${versions.at(-1)?.number}`:""}`,isLatest=run.past===null&&next.number===run.version;return m2`<button
    type="button"
    class="version"
    style=${{left:x3}}
    title=${`Look at version ${next.number}, ${clock(next.at)}`}
    onClick=${()=>go({past:isLatest?null:next.at})}
  >
    <span>${text2}</span>
  </button>`}function Moments({run,go}){let scale2=A2(null),[width,setWidth]=d2(0),[first,last]=run.time,hasLength=last>first;if(_2(()=>{let resized=new ResizeObserver(([entry])=>setWidth(entry?.contentRect.width??0));return scale2.current&&resized.observe(scale2.current),()=>resized.disconnect()},[hasLength]),!hasLength)return null;let slide=({currentTarget:{valueAsNumber:step}})=>go({past:step>=STEPS?null:first+step/STEPS*(last-first)}),marks=width?marksOf(run.versions,run.time,width):[],until=run.past?clock(run.past):run.resting?clock(last):"now";return m2`<div class="moments">
    <div class="scale" ref=${scale2}>
      <input
        type="range"
        min="0"
        max=${STEPS}
        value=${Math.round(((run.past??last)-first)/(last-first)*STEPS)}
        aria-label="Time"
        aria-valuetext=${run.past?`as of ${clock(run.past)}`:"now"}
        onInput=${slide}
      />
      ${marks.map(mark=>m2`<${VersionMark} key=${mark.versions[0]?.number} mark=${mark} run=${run} go=${go} />`)}
    </div>
    <span class="dim period">
      <span>${clock(first)} – ${until}</span>
      <span class="reserved extra">${clock(first)} – ${clock(last)}</span>
    </span>
    <button type="button" class=${run.past?"primary":"primary reserved extra"} onClick=${()=>go({past:null})}>
      Back to now
    </button>
  </div>`}var HEADS=["run","state","objective","waiting","version","nodes done","duration","by","started"],PAGE_OF={proposal:"Decide",question:"Decide",study:"Studies",outdated:"Run"};function Status({status,word,orphaned=!1}){return m2`<span class=${`chip ${orphaned?"paused":status.toLowerCase()}`}>
    <${Icon2} name=${orphaned?"orphaned":status} size=${12} /> ${word}${orphaned&&" (orphaned)"}
  </span>`}function cellsOf(run,go){let{objective,seconds,waits=[]}=run.facts??{},link=({kind,text:text2,tone})=>m2`<button type="button" class=${`link waits ${tone}`} onClick=${()=>go({page:PAGE_OF[kind],run:run.id})}>
      <${Icon2} name=${kind==="study"?"Studies":kind} /> ${text2}
    </button>`;return[m2`<button type="button" class="link" onClick=${()=>go({page:"Run",run:run.id})}>${run.id}</button>`,m2`<${Status} ...${run} />`,objective?m2`<span><b>${objective.value||"\u2013"}</b> <span class="dim">${objective.name}</span></span>`:"",waits.length>0?m2`<div>${waits.map(link)}</div>`:"",`v${run.version}`,`${run.done.toLocaleString("en")} of ${run.nodes.toLocaleString("en")}`,seconds===void 0?"":seconds<.05?"< 0.1 s":duration(seconds),run.by,ago(run.started)]}function Runs({data,go}){let rows=data.rows.map(run=>cellsOf(run,go));return m2`<main class="page">
    <h2>Runs</h2>
    ${rows.length===0&&m2`<${NoRuns} />`}
    <${Sheet} label="Runs" heads=${HEADS} rows=${rows} numbers=${["nodes done","duration"]} />
  </main>`}var MOST_STEPS=15;function Review({data,acts,go,pages}){let to=change=>!pages||pages.includes(change.page)?()=>go(change):void 0;return data.card?u3(Proposal,{card:data.card,data,acts,to},data.card.id):u3("main",{class:"hx-part review",children:u3("header",{class:"heading",children:[u3("h2",{children:"Review"}),u3("p",{children:[data.error," ",u3(Link,{act:()=>go({page:"Decide"}),children:"Open Decide"})]})]})})}function Proposal({card,data,acts,to}){let deciding=useDeciding(card,acts),end=A2(null),hasSeenEnd=useSeen(end,!card.source?.length),isOpen2=!isDecided(card)||card.renewable,review=proposal=>to({page:"Review",proposal});return u3("main",{class:"hx-part review","data-proposal":card.id,tabIndex:-1,children:[u3("div",{class:"reading",tabIndex:0,role:"region","aria-label":`Proposal ${card.id}`,children:[u3(Heading,{card,base:data.base,to}),u3("div",{class:"panels",children:[u3(Scores,{card}),card.terms&&u3(Terms,{of:card.terms,title:"What an approval allows"}),u3(Doubts,{texts:card.standing}),u3("div",{class:"columns",children:[u3("section",{class:"panel",children:[card.evidence?u3(Steps,{steps:data.steps,evidence:card.evidence,to}):u3(S,{children:[u3("h3",{children:"Reason"}),card.reason?u3("blockquote",{children:card.reason}):u3("p",{class:"dim",children:"None was given."})]}),u3(Objective,{card}),isOpen2&&!card.evidence&&u3(Facts,{card}),u3(Limit,{card,deciding})]}),u3("section",{class:"panel",children:[u3("h3",{children:"Votes"}),u3(Votes,{card}),isOpen2&&card.evidence&&u3(Facts,{card}),u3(Checks,{card}),card.rivals.length>0&&u3("p",{children:["Competes with ",card.rivals.map((id,k3)=>[k3>0&&", ",u3(Link,{act:review(id),children:id})])]})]})]}),data.thread.length>0&&u3("section",{class:"panel",children:[u3("h3",{children:"Earlier revisions"}),data.thread.map(remark=>u3(Remark,{of:remark,open:review(remark.proposal)})),u3(Since,{card})]}),card.editable&&!!(card.added?.columns.length||(card.added?.rows.length??0)>1)&&card.added&&u3("section",{class:"panel",children:u3(Parameters,{card,deciding,table:card.added})}),card.source?.length===0&&u3(Changes,{lines:card.changes}),u3(Diff2,{of:card}),u3("div",{class:"end",ref:end})]})]}),u3("footer",{children:isOpen2?u3(S,{children:[u3("p",{class:"outlook dim",children:hasSeenEnd?countdown(card)||"No deadline. Nothing changes until it is decided.":u3(Link,{act:()=>readOn(end.current),children:"\u2193 Read the rest of the diff"})}),u3(Buttons,{card,deciding})]}):u3(S,{children:[u3("p",{class:"outlook",role:"status",children:[u3(Outcome,{card})," ",data.next&&["Continued in ",u3(Link,{act:review(data.next),children:data.next})]]}),mayProposeAgain(card)&&!data.next&&u3(ProposeAgain,{card,deciding}),u3("button",{type:"button",onClick:to({page:"Decide"}),children:"Back to Decide"}),u3(Said,{text:deciding.said})]})})]})}function readOn(end){let reading=end?.closest(".reading");reading?.scrollBy({top:.85*reading.clientHeight})}function Heading({card,base,to}){let study=card.evidence?.study??(card.state==="APPLIED"?card.terms?.study:"");return u3("header",{class:"heading",children:[u3("div",{class:"title-row",children:[u3("h2",{children:card.heading}),card.waits?u3(Waits,{card}):u3(Badge,{tone:card.state==="APPLIED"?"ok":"",children:outcomeOf(card)}),!isDecided(card)&&card.risk==="high"&&!card.evidence&&u3(Badge,{tone:"bad",children:card.risk_why}),u3(Link,{act:to({page:"Decide"}),children:"All decisions"})]}),u3("p",{class:"dim",children:[u3("b",{children:card.by})," proposed this ",ago(card.at)," for"," ",u3(Link,{act:to({page:"Run",run:card.run}),children:[card.run," v",base]}),study&&[" \xB7 study ",u3(Link,{act:to({page:"Studies",study}),children:study})],countdown(card)&&u3("b",{class:"warn",children:[" \xB7 ",countdown(card)]})]}),card.evidence&&card.reason&&u3("p",{children:card.reason})]})}function Outcome({card}){return u3(S,{children:[u3("b",{class:card.state==="APPLIED"?"ok":"",children:[outcomeOf(card),card.version!==null&&` as v${card.version}`,"."]})," ",u3("span",{class:"dim",children:card.receipt||card.why}),card.version!==null&&u3("span",{class:"pull",children:["To write it into your file: ",u3("code",{children:["hexdag-lab pull ",card.run," FILE"]})]})]})}function Steps({steps,evidence,to}){let[all,showAll]=d2(!1),toStudy=to({page:"Studies",study:evidence.study}),hasSeveralAuthors=steps.some(({by})=>by!==steps[0]?.by),largest=steps.reduce((most,{gain})=>Math.max(most,Math.abs(gain??0)),0)||1,gainTone=evidence.verdict==="better"?"ok":"dim";return u3(S,{children:[u3("div",{class:"title-row",children:[u3("h3",{children:"How it got there"}),u3("span",{class:"dim",children:[counted(steps.length,"step"),", each with its change of the objective"]}),toStudy&&u3(Link,{act:toStudy,children:"All experiments"})]}),u3("ol",{class:"steps",children:steps.slice(0,all?void 0:MOST_STEPS).map(({experiment,by,reason,gain,change,noise})=>u3("li",{children:[u3("span",{class:"dim",children:experiment}),u3("span",{children:[reason," ",hasSeveralAuthors&&u3("span",{class:"dim",children:["\xB7\xA0",by]})]}),u3("span",{class:"gain",children:gain!==null&&u3("i",{class:gain<0?"bad":gainTone,style:{width:`${100*Math.abs(gain)/largest}%`}})}),u3("span",{class:"figure-cell",children:[u3(Figure,{text:change})," ",u3(Figure,{text:noise,tone:"dim"})]})]},experiment))}),!all&&steps.length>MOST_STEPS&&u3(Link,{act:()=>showAll(!0),children:["Show all ",steps.length," steps"]})]})}var Remark=({of,open})=>u3("div",{class:`remark ${of.kind}`,children:[u3("p",{children:[u3("b",{children:of.by})," ",of.kind==="request"?u3("span",{class:"warn",children:"asked for changes to"}):"proposed"," ",u3(Link,{act:open,children:of.proposal})," ",u3("span",{class:"dim",children:ago(of.at)})]}),u3("p",{children:of.text||u3("span",{class:"dim",children:"no reason given"})})]});function restoreSources(known2,data){if(typeof data!="object"||data===null)return;if(!("source_key"in data&&"source"in data)){for(let value of Object.values(data))restoreSources(known2,value);return}let diff2=data;diff2.source_key&&diff2.source&&known2.set(diff2.source_key,diff2.source),diff2.source??=known2.get(diff2.source_key)??null}function scrolledThrough(card,root){let rows=[...card.querySelectorAll(".diff-row")].filter(row=>!row.closest("details:not([open])")),endsInSight=row=>{let{left,bottom}=row.getBoundingClientRect();return bottom<=innerHeight&&row.contains(root.elementFromPoint(left+20,bottom-2))},last=rows.at(-1);if(!last||card.classList.contains("routine")||endsInSight(last))return!0;let read=rows.findLastIndex(endsInSight),first=rows[0]?.getBoundingClientRect().top??0;return(read>=0?rows[read+1]:first>0?rows[0]:card)?.scrollIntoView({block:"start"}),!1}var SETTLED_AFTER=500;function followTheme(host,box2,changed=()=>{}){let timer,look=()=>{box2.classList.contains("dark")!==isDark(host)&&(box2.classList.toggle("dark"),changed())},restyled=()=>{look(),clearTimeout(timer),timer=setTimeout(look,SETTLED_AFTER)},attributes=new MutationObserver(restyled);for(let each of[document.documentElement,document.body])attributes.observe(each,{attributes:!0});let size=new ResizeObserver(look);size.observe(host);let system=matchMedia("(prefers-color-scheme: dark)");return system.addEventListener("change",restyled),document.addEventListener("load",look,!0),look(),()=>{clearTimeout(timer),attributes.disconnect(),size.disconnect(),system.removeEventListener("change",restyled),document.removeEventListener("load",look,!0)}}var DECIDED=["APPLIED","REJECTED","EXPIRED","WITHDRAWN","CONFLICTED"],isOpen=card=>!DECIDED.includes(card.state);function ordered(cards2,before,pointed){return!pointed||cards2.some(card=>!before.includes(card.id))?cards2:cards2.toSorted((a3,b2)=>before.indexOf(a3.id)-before.indexOf(b2.id))}function Listed({cards:cards2,viewer,show}){let folded=cards2.filter(card=>card.by===viewer&&card.state==="APPLIED").slice(1),edits=folded.length===1?"edit":"edits";return m2`${cards2.filter(card=>!folded.includes(card)).map(show)}
  ${folded.length>0&&m2`<details>
      <summary class="dim">${folded.length} earlier ${edits} of yours</summary>
      ${folded.map(show)}
    </details>`}`}function Decisions({cards:cards2,viewer,acts,review}){let[pointed,setPointed]=d2(!1),order=A2([]),shown=ordered(cards2,order.current,pointed);return order.current=shown.map(card=>card.id),m2`<div onPointerEnter=${()=>setPointed(!0)} onPointerLeave=${()=>setPointed(!1)}>
    <${Listed} cards=${shown} viewer=${viewer} show=${card=>m2`<${Card} key=${card.id} card=${card} acts=${acts} open=${review&&(()=>review(card.id))} folded />`} />
  </div>`}var LANE_HIGH=20,LEFT=76,AXIS=18,MOST_HIGH=260,HOW={running:"running",done:"succeeded",failed:"failed",again:"lost or retried",waits:"waits for a decision",dropped:"cancelled"};function rowsOf2(spans,end){let workers=new Map;for(let span of[...spans].sort((a3,b2)=>a3[3]-b2[3])){let lanes=workers.get(span[1])??workers.set(span[1],[]).get(span[1]),free=lanes.find(lane=>(lane.at(-1)[4]??end)<=span[3]);free?free.push(span):lanes.push([span])}return[...workers].sort(([a3],[b2])=>a3<b2?-1:1).flatMap(([worker,lanes])=>lanes.map((lane,k3)=>[k3?"":worker,lane]))}function Timeline({pane,chosen,pick}){let at=A2(),rows=A2([]),[tip,setTip]=d2(""),running=pane.end===null&&pane.spans.some(span=>span[4]===null);if(h2(()=>{let canvas=at.current;if(!canvas)return;let draw3=()=>{document.hidden||(rows.current=paintSpans(canvas,pane,chosen))};draw3();let resized=new ResizeObserver(draw3),timer=running?setInterval(draw3,500):0;return resized.observe(canvas.parentElement),()=>{resized.disconnect(),clearInterval(timer)}}),!pane.spans.length)return m2`<${Empty}>No node has started yet.<//>`;let under=event=>{let box2=at.current.getBoundingClientRect();return rows.current.find(([x3,y3,w3])=>event.clientX-box2.left>=x3&&event.clientX-box2.left<=x3+w3&&event.clientY-box2.top>=y3&&event.clientY-box2.top<y3+LANE_HIGH)?.[3]},word=span=>span&&`${span[0]}${span[2]>1?`, attempt ${span[2]}`:""}: ${HOW[span[5]]}, ${duration((span[4]??now())-span[3])}`;return m2`<div class="timeline"><canvas ref=${at} role="img" aria-label=${`${pane.spans.length} attempts of nodes by worker; the pane Results has the same as a table`} title=${tip}
      onMouseMove=${event=>setTip(word(under(event))??"")} onClick=${event=>{let span=under(event);span&&pick(span[0])}} />
    ${pane.more>0&&m2`<p class="dim">${pane.more.toLocaleString("en")} earlier attempts are not shown.</p>`}</div>`}function paintSpans(canvas,pane,chosen){let end=pane.end??now(),rows=rowsOf2(pane.spans,end),placed=[],first=Math.min(...pane.spans.map(span=>span[3])),last=Math.max(first+.1,...pane.spans.map(span=>span[4]??end)),wide=canvas.parentElement.clientWidth,high=Math.min(AXIS+rows.length*LANE_HIGH,MOST_HIGH*10),ratio=devicePixelRatio||1;canvas.style.height=`${high}px`,Object.assign(canvas,{width:wide*ratio,height:high*ratio});let c3=canvas.getContext("2d"),style=getComputedStyle(canvas),colour=name=>style.getPropertyValue(`--${name}`),tones={running:colour("accent"),done:colour("ok"),failed:colour("bad"),again:colour("warn"),waits:colour("warn"),dropped:colour("dim")},x3=time=>LEFT+(time-first)/(last-first)*(wide-LEFT-6);c3.scale(ratio,ratio),c3.font="11px system-ui,sans-serif";for(let[time,words]of timeMarks(last-first,6))c3.fillStyle=colour("line"),c3.fillRect(x3(first+time),AXIS-4,1,high),c3.fillStyle=colour("dim"),x3(first+time)+c3.measureText(words).width<wide&&c3.fillText(words,x3(first+time)+3,11);return rows.forEach(([worker,lane],k3)=>{let y3=AXIS+k3*LANE_HIGH;c3.fillStyle=colour("dim"),c3.fillText(worker.length>11?`\u2026${worker.slice(-10)}`:worker,2,y3+13);for(let span of lane){let from=x3(span[3]),w3=Math.max(2,x3(span[4]??end)-from-1);c3.globalAlpha=span[0]===chosen?.6:.22,c3.fillStyle=tones[span[5]],c3.fillRect(from,y3+1,w3,LANE_HIGH-3),c3.globalAlpha=1,c3.strokeStyle=tones[span[5]],w3>4&&c3.strokeRect(from+.5,y3+1.5,w3-1,LANE_HIGH-4),c3.fillStyle=colour("ink"),w3>24&&c3.measureText(span[0]).width+6<w3&&c3.fillText(span[0],from+4,y3+13),placed.push([from,y3,w3,span])}}),placed}var FEW_EVENTS=12,idOf=row=>"number"in row?`v${row.number}`:row.id;function History({pane,current,go,acts}){let[said,say2]=d2(""),[old,young]=pane.compared,buttons=({number})=>u3("div",{class:"acts",children:[number>1&&u3("button",{type:"button","aria-expanded":number===young,onClick:()=>go({compared:number===young?[0,0]:[number-1,number]}),children:"Changes"}),acts&&number<current&&u3(Twice,{label:"Go back to it",again:`Propose to go back to v${number}?`,act:async()=>say2(await acts({act:"revert",to:number})||`Proposed: back to v${number}`)})]}),outcome=({state,why})=>u3("span",{class:"dim",children:why?`${state}: ${why}`:state}),score2={head:pane.objective,kind:"line",cell:row=>"number"in row&&row.score},columns=[{head:"version",cell:row=>"number"in row?idOf(row):"\u2013"},{head:"time",kind:"line",cell:({at})=>clock(at)},{head:"by",cell:({by})=>by},{head:"change",cell:({change})=>change},{head:"reason",cell:({reason})=>reason},{head:"votes",cell:row=>"number"in row?row.votes:outcome(row)},...pane.objective?[score2]:[],{head:"",kind:"line",cell:row=>"number"in row&&buttons(row)}],rows=[...pane.versions,...pane.refused];return u3("div",{class:"history",children:[u3(Table,{columns,rows,idOf,label:"Versions",look:"stacks",selected:`v${young}`}),said&&u3("p",{role:"status",children:said}),pane.diff&&u3(S,{children:[u3("h4",{children:["v",old," \u2192 v",young]}),u3(SideBySide,{pair:pane.diff}),u3(Diff2,{of:pane.code})]}),u3(Events,{events:pane.events,go})]})}function Events({events,go}){let[all,setAll]=d2(!1);return u3(S,{children:[u3("h4",{children:["Events ",events.length>FEW_EVENTS&&u3(Link,{act:()=>setAll(!all),children:all?"show fewer":"show all"})]}),u3("ol",{class:"events",children:events.slice(0,all?void 0:FEW_EVENTS).map(({seq,at,text:text2})=>u3("li",{children:[u3("button",{type:"button",class:"link",title:"Look at this moment",onClick:()=>go({past:at}),children:clock(at)})," ",text2]},seq))})]})}var NUMBER2=/^$|^nan$|^-?inf$|^-?[\d.,]+(e[-+]?\d+)?$/;function Results2({pane,chosen,go}){let{heads,metrics,rows,more,stale}=pane,name=([node])=>u3(Link,{act:()=>go({node}),children:node}),state=([node,found])=>u3("span",{class:found==="FAILED"||found==="BLOCKED"?"bad":"",children:[STATE_SIGNS[found]," ",STATE_WORDS[found]," ",stale.includes(node)&&u3("span",{class:"chip stale",children:"stale"})]}),seconds=row=>short(row[2]||""),columns=heads.map((head,k3)=>{let isNumber=k3>1&&rows.every(row=>typeof row[k3]!="string"||NUMBER2.test(row[k3]));return{head,kind:isNumber?"number":"line",cell:[name,state,seconds][k3]??(row=>short(row[k3])),value:row=>row[k3]===""?null:row[k3]??null}});return columns.splice(3,0,...columns.splice(heads.length-metrics)),u3(S,{children:[u3(Table,{label:"Results",columns,rows,idOf:([node])=>node,selected:chosen}),more>0&&u3("p",{class:"dim",children:["and ",short(more)," more; the search finds them"]})]})}function Pane({pane,run,node,go,acts}){switch(pane.name){case"Log":return u3(Log2,{lines:pane.lines,failures:run.failures});case"Results":return u3(Results2,{pane,chosen:node,go});case"History":return u3(History,{pane,current:run.version,go,acts});default:return u3(Timeline,{pane,chosen:node,pick:name=>go({node:name})})}}var Log2=({lines,failures})=>u3(S,{children:[failures.map(({node,error,trace})=>u3(Failure,{error:`\u2715 ${node}: ${error}`,trace},node)),lines.length?u3(Lines,{lines}):u3(Empty,{children:["No node has printed anything",failures.length?" else":"","."]})]});var LEFT2=62,RIGHT=14,TOP2=14,BOTTOM=150,TRUNK=180,BRANCH=210,HEIGHT3=226,LABELLED=21,DRAWN=["dropped","failed","running","kept","best"];function Chart2({head,entries,selected,select}){let box2=A2(null),width=useSize(box2)?.width??0,spread=head.control?.spread??0,{points,picture,step}=T2(()=>drawn2(entries,head.direction,spread,width),[entries,head.direction,spread,width]),pick=event=>{let{left,top}=event.currentTarget.getBoundingClientRect(),[x3,y3]=[event.clientX-left,event.clientY-top],distance=one=>Math.hypot(one.x-x3,(y3>BOTTOM+12?one.lane:one.y??1/0)-y3);select(points.reduce((near,one)=>distance(one)<distance(near)?one:near).entry.id)},chosen=points.find(({entry})=>entry.id===selected),band=Math.max(4,Math.min(step,24)),label=`${head.objective} went from ${head.figures?.before} to ${head.figures?.after}. The table has all experiments.`;return u3("div",{ref:box2,children:u3("svg",{class:"progress-chart",height:HEIGHT3,role:"img","aria-label":label,onClick:pick,children:[chosen&&u3("rect",{class:"band",x:chosen.x-band/2,width:band,height:HEIGHT3,rx:"4"}),width>0&&picture]})})}function drawn2(entries,direction,spread,width){let baseline=entries[0]?.score??0,[lowest,highest]=domainOf(entries,direction),[low,high]=[Math.min(lowest,baseline-1.2*spread),Math.max(highest,baseline+1.2*spread)],step=(width-LEFT2-RIGHT-12)/Math.max(entries.length-1,6),y3=value=>BOTTOM-(BOTTOM-TOP2)*(Math.min(high,Math.max(low,value))-low)/(high-low),onTrunk=({outcome})=>outcome==="kept"||outcome==="best",points=entries.map(entry=>{let x3=Math.round(10*(LEFT2+12+step*entry.number))/10;return{entry,x:x3,y:entry.score===null?null:y3(entry.score),lane:onTrunk(entry)?TRUNK:BRANCH}}),isOff=({entry})=>entry.score!==null&&(entry.score<low||entry.score>high),radius=step>=8?4:2,layers=(mark,kind)=>DRAWN.map(outcome=>{let shapes=points.filter(({entry})=>entry.outcome===outcome).map(mark);return u3("path",{class:`${kind} is-${outcome}`,d:shapes.join("")})}),scored=one=>one.y===null?"":(isOff(one)?arrow:circle)(one.x,one.y,radius),picture=u3("g",{children:[spread>0&&u3("path",{class:"spread",d:`M${LEFT2} ${y3(baseline-spread)}H${width-RIGHT}V${y3(baseline+spread)}H${LEFT2}z`}),ticksOf(low,high).map(value=>[u3("line",{class:"grid-line",x1:LEFT2,x2:width-RIGHT,y1:y3(value),y2:y3(value)}),u3("text",{class:"tick-label",x:LEFT2-6,y:y3(value)+4,children:score(value)})]),u3("path",{class:"record",d:`${recordOf(points,direction)}H${width-RIGHT}`}),layers(scored,"dot"),u3("text",{class:"tick-label",x:LEFT2-6,y:TRUNK+4,children:"Lineage"}),u3("path",{class:"branches",d:edgesOf(points,BRANCH)}),u3("path",{class:"record",d:edgesOf(points,TRUNK)}),layers(one=>circle(one.x,one.lane,step>=LABELLED?10:radius),"dot"),step>=LABELLED&&points.map(({entry,x:x3,lane})=>u3("text",{class:`dot-label is-${entry.outcome}`,x:x3,y:lane+3.5,children:entry.number}))]});return{points,picture,step}}function domainOf(entries,direction){let sign=direction==="min"?1:-1,losses=entries.flatMap(entry=>entry.score===null?[]:[sign*entry.score]).sort((a3,b2)=>a3-b2),best=losses[0]??0,usual=Math.max(sign*(entries[0]?.score??0),losses[Math.floor(.75*(losses.length-1))]??0),worst=losses.findLast(loss=>usual===best||loss<=usual+(usual-best))??usual,margin=.05*(worst-best||Math.abs(best)||1);return sign>0?[best-margin,worst+margin]:[-worst-margin,margin-best]}function ticksOf(low,high){let rough=(high-low)/5,unit=10**Math.floor(Math.log10(rough)),step=unit*([1,2,5].find(factor=>factor*unit>=rough)??10),first=Math.ceil(low/step);return[0,1,2,3,4,5].map(k3=>(first+k3)*step).filter(value=>value<=high)}function recordOf(points,direction){let path="",record;for(let{x:x3,y:y3}of points)y3===null||record!==void 0&&(direction==="min"?y3<=record:y3>=record)||(path+=path?`H${x3}V${y3}`:`M${x3} ${y3}`,record=y3);return path}function edgesOf(points,lane){let byId=new Map(points.map(point=>[point.entry.id,point])),edge=({entry,x:x3})=>{let from=byId.get(entry.parent);if(!from)return"";if(lane===TRUNK)return`M${from.x} ${from.lane}L${x3} ${lane}`;let turn=from.lane===TRUNK?TRUNK+15:BRANCH+14;return`M${from.x} ${from.lane}V${turn}H${x3}V${lane}`};return points.filter(point=>point.lane===lane).map(edge).join("")}var circle=(x3,y3,r3)=>`M${x3-r3} ${y3}a${r3} ${r3} 0 1 0 ${2*r3} 0a${r3} ${r3} 0 1 0 ${-2*r3} 0`,arrow=(x3,y3,r3)=>`M${x3-r3} ${y3}h${2*r3}l${-r3} ${y3===TOP2?-2*r3:2*r3}z`;var OUTCOMES2={best:{Icon:Star,word:"Best",tone:"ok"},kept:{Icon:Check,word:"Kept",tone:"ok"},dropped:{Icon:Minus,word:"Dropped",tone:"dim"},failed:{Icon:X2,word:"Failed",tone:"bad"},running:{Icon:LoaderCircle,word:"Running",tone:"running"}};function OutcomeMark({of,pill=!1}){let{Icon:Icon3,word,tone}=OUTCOMES2[of];return u3("span",{class:`outcome ${tone}${pill?" pill":""}`,children:[u3(Icon3,{size:13,"aria-hidden":"true"}),u3("span",{children:word})]})}var MOST_LINKED=8;function Experiment({entry,entries,details,head,tab,turn,select,children}){let link=id=>u3(Link,{act:()=>select(id),children:id}),next=entries.filter(({parent})=>parent===entry.id),tabs=[["parent",`Diff against ${entry.parent}`]];entry.parent!=="baseline"&&tabs.push(["baseline","Against baseline"]),tabs.push(["output","Output"]);let reason=details?.reason??entry.reason;return u3("section",{class:"panel experiment","aria-label":`Experiment ${entry.id}`,children:[u3("div",{class:"title-row",children:[u3("h3",{children:entry.number?`Experiment ${entry.id}`:"Baseline"}),u3(OutcomeMark,{of:entry.outcome,pill:!0}),children]}),u3("p",{class:"dim",children:[entry.parent?[`By ${entry.by}, built on `,link(entry.parent),". "]:"The run as the study found it. ",next.length>0&&["Led to ",next.slice(0,MOST_LINKED).map(({id},k3)=>[k3>0&&", ",link(id)]),next.length>MOST_LINKED?` and ${next.length-MOST_LINKED} more.`:"."]]}),reason&&u3("blockquote",{tabIndex:0,children:reason}),u3(Figures,{entry,entries,head}),details&&u3(WentWrong,{of:details}),entry.parent&&u3(S,{children:[u3(Choice,{label:"Show of this experiment",options:tabs,value:tabs.some(([name])=>name===tab)?tab:"parent",pick:turn}),details?u3(Details,{of:details,tab,running:entry.state==="running"}):u3("p",{class:"dim",children:"Loading \u2026"})]})]})}var WentWrong=({of})=>of.error?u3("div",{class:"went-wrong",children:[u3("b",{class:"bad",children:of.error}),of.traceback&&u3("details",{children:[u3("summary",{children:"Traceback"}),u3("pre",{tabIndex:0,children:of.traceback})]})]}):null;function Figures({entry,entries,head}){let{figures,score:own,parent}=entry;if(!figures)return null;let scores=entries.slice(1).flatMap(other=>other.score??[]),better=scores.filter(other=>toneOf(other-(own??0),head.direction)==="ok").length,tone=figures.is_clear?toneOf(entry.change??0,head.direction):"",items=[{label:"Score",text:parent?figures.score:head.figures?.before??"",note:head.figures?.spread},{label:`Against ${parent}`,text:figures.change,tone,note:figures.noise},{label:"Rank",text:parent&&own!==null?`${better+1} of ${scores.length}`:""},{label:"Time",text:parent&&figures.time},...figures.metrics.map(({name,text:text2,is_much_worse:isWorse})=>isWorse?{label:name,text:text2,tone:"bad",note:"much worse"}:{label:name,text:text2})];return u3("dl",{class:"figures",children:items.filter(({text:text2})=>text2).map(({label,text:text2,tone:tone2,note})=>u3("div",{children:[u3("dt",{class:"dim",children:label}),u3("dd",{children:[u3(Figure,{text:text2,tone:tone2??""})," ",note&&u3("small",{class:"dim figure-text",children:note})]})]}))})}function Details({of,tab,running}){return tab!=="output"?of.diff.source?.length||of.diff.unseen.length?u3(Diff2,{of:of.diff}):u3("p",{class:"dim",children:["Its code and parameters are those of ",of.against,"."]}):u3(Outputs,{of,running})}function Outputs({of,running}){return of.outputs.length?u3("div",{class:"outputs",children:of.outputs.map((output,k3)=>[output.node!==of.outputs[k3-1]?.node&&u3("p",{class:"dim",children:output.node}),u3(Output,{of:output})])}):u3("p",{class:"dim",children:running?"Its output comes when it ends.":"It printed nothing."})}var Output=({of})=>of.image?u3("img",{src:of.image,alt:of.text}):u3("pre",{class:of.stream==="stderr"?"warn":"",tabIndex:0,children:of.text});var OUTCOMES3={running:["Control is running","running"],stopped:["No control",""],faithful:["Control agrees",""],random:["Random code","warn"],changed:["Control disagrees","bad"]};function Control({of,details}){let[word,tone]=OUTCOMES3[of.outcome],finding=of.text.replace(/^Control: (.)/,(_3,first)=>first.toUpperCase());return u3("div",{class:"control",role:"group","aria-label":"Control",children:[u3("p",{children:[u3(Badge,{tone,children:word})," ",u3("span",{class:of.outcome==="changed"?"":"dim",children:u3(Prose,{text:of.outcome==="running"?"The unchanged code runs in an experiment first.":finding})})]}),details&&u3("details",{children:[u3("summary",{children:details.error?"Its error and output":"Its output"}),u3(WentWrong,{of:details}),u3(Outputs,{of:details,running:!1})]})]})}var FILTERS=["kept","dropped","failed","running"],WITHOUT_METRICS=530,METRIC_WIDTH=76,MOST_METRICS=4,passes=filter=>entry=>entry.number>0&&(filter==="all"||filter===(entry.outcome==="best"?"kept":entry.outcome));function Experiments({entries,head,selected,select}){let box2=A2(null),width=useSize(box2)?.width??0,[filter,setFilter]=d2("all"),rows=T2(()=>entries.filter(passes(filter)),[entries,filter]),filters=T2(()=>filtersOf(entries,filter),[entries,filter]),scoreHead=`Score ${head.figures?.spread??""}`.trim(),widths=T2(()=>widthsOf(entries,scoreHead),[entries,scoreHead]),metrics=metricsOf(entries,head.best,width),hasOneAuthor=entries.every(({number,by})=>number===0||by===entries[1]?.by),columns=columnsOf(head.direction,scoreHead,metrics).filter(column=>!(column.head==="By"&&hasOneAuthor&&metrics.length>0));return u3("section",{class:"panel ledger",ref:box2,style:widths,children:[u3("div",{class:"title-row",children:[u3("h3",{children:"Experiments"}),u3(Choice,{label:"Show experiments",options:filters,value:filter,pick:setFilter})]}),u3(Table,{rows,selected,select,label:"Experiments",columns,order:{column:0,descending:!0},idOf:({id})=>id,rowHeight:matchMedia("(pointer: coarse), (max-width: 700px)").matches?45:29}),rows.length===0&&u3("p",{class:"dim",children:entries.length>1?"None of this kind.":"No experiment yet."})]})}function filtersOf(entries,chosen){let counts=FILTERS.map(filter=>({filter,count:entries.filter(passes(filter)).length}));return[["all",`All ${entries.length-1}`],...counts.filter(({filter,count})=>count>0||filter===chosen).map(({filter,count})=>[filter,`${OUTCOMES2[filter].word} ${count}`])]}var scoreText=entry=>entry.figures?.score??(entry.score===null?"":score(entry.score));function widthsOf(entries,scoreHead){let longest=(textOf,least)=>`${entries.slice(1).reduce((most,entry)=>Math.max(most,textOf(entry).length),least)}ch`;return{"--score":longest(scoreText,scoreHead.length+1),"--change":longest(({figures})=>figures?`${figures.change} ${figures.noise}`:"",8),"--metric":longest(({figures})=>figures?.metrics.reduce((a3,{text:text2})=>text2.length>a3.length?text2:a3,"")??"",7)}}function metricsOf(entries,best,width){let room=Math.min(MOST_METRICS,Math.max(0,Math.floor((width-WITHOUT_METRICS)/METRIC_WIDTH)));return(entries.find(({id})=>id===best)?.figures?.metrics??[]).slice(0,room).map(({name})=>name)}function metricColumn(name){let metricOf=entry=>entry.figures?.metrics.find(metric=>metric.name===name);return{head:name,kind:"of-metric number",value:entry=>metricOf(entry)?.value??null,cell:entry=>{let metric=metricOf(entry);return metric?.is_much_worse?u3("b",{title:"Much worse than the baseline's",children:u3(Figure,{text:metric.text,tone:"bad"})}):u3(Figure,{text:metric?.text??"",tone:"dim"})}}}function columnsOf(direction,scoreHead,metrics){let column=(field,head,cell)=>({head,cell,kind:`of-${field}${["score","change","seconds"].includes(field)?" number":""}`,value:entry=>entry[field],descending:(field==="score"||field==="change")&&direction==="max"});return[column("number","Id",({id})=>u3("button",{type:"button",children:id})),column("outcome","Outcome",({outcome})=>u3(OutcomeMark,{of:outcome})),column("reason","Idea",({error,reason})=>u3("span",{title:error||reason,children:[error&&u3("span",{class:"bad",children:[error," \xB7 "]}),reason]})),column("by","By",({by})=>u3("span",{class:"dim",children:by})),column("score",scoreHead,entry=>u3(Figure,{text:scoreText(entry)})),column("change","Change",({change,figures})=>{if(!figures)return null;let isGain=figures.is_clear&&toneOf(change??0,direction)==="ok";return u3(S,{children:[u3(Figure,{text:figures.change,tone:isGain?"ok":"dim"})," ",u3(Figure,{text:figures.noise,tone:"dim"})]})}),...metrics.map(metricColumn),column("seconds","Time",({figures})=>u3(Figure,{text:figures?.time??"",tone:"dim"}))]}var EMPTY={seq:-1,error:"",rows:[]};function received(ledger,message){if(message.seq!==0&&message.seq!==ledger.seq+1)return;let base=message.seq===0?EMPTY:ledger,rows=message.rows.length?[...base.rows]:base.rows;for(let row of message.rows)rows[row.number]=row;let{seq,error,head=base.head,selected=base.selected,control=base.control}=message;return{seq,error,rows,head,selected,control}}function entriesOf(rows,best){let byId=new Map(rows.map(row=>[row.id,row])),kept=new Set;for(let row=byId.get(best);row;row=byId.get(row.parent))kept.add(row.id);return rows.map(row=>{let before=byId.get(row.parent)?.score??null,scored=row.id===best?"best":kept.has(row.id)?"kept":"dropped",change=before===null||row.score===null?null:row.score-before;return{...row,outcome:row.state==="succeeded"?scored:row.state,change}})}var STATUS={waiting:["Waits for its vote","warn"],refused:["Not opened",""],open:["Running","running"],proposing:["Checking the holdout","running"],ended:["Ended",""]};function useLedger(channel,study){let[ledger,setLedger]=d2(EMPTY);return _2(()=>{let known2,ask=()=>channel.say(study?{t:"board",study}:{t:"board"}),end=channel.listen(message=>{study&&message.study!==study||!known2&&message.seq!==0||(known2=received(known2??EMPTY,message),known2?setLedger(known2):ask())});return ask(),end},[]),ledger}function Board({channel,study,go,shown,selects,follows}){let{head,rows,selected:details,control,error}=useLedger(channel,study),entries=T2(()=>entriesOf(rows,head?.best??""),[rows,head?.best]),[chosen,choose]=d2("");h2(()=>choose(shown??""),[shown]);let[tab,turn]=d2("parent"),{said,busy,send}=useAction(action=>channel.acts(action)),selected=chosen||(head?.best??"");h2(()=>{head&&!chosen&&!shown&&follows?.(head.best)},[head?.best,chosen,shown]);let entry=entries.find(({id})=>id===selected);if(h2(()=>{entry&&channel.say({t:"experiment",id:selected,against_baseline:tab==="baseline"})},[entry?.id,tab==="baseline"]),!head)return u3("p",{class:"hx-part board-note",children:error||"Loading \u2026"});let select=id=>{choose(id),selects?.(id)},propose=(experiment,label,kind)=>{let act=()=>send({act:"propose_experiment",study:head.id,experiment}),again=head.status==="open"?`End the study and propose ${experiment}?`:`Propose ${experiment}?`;return u3(Twice,{class:kind,label,again,act,disabled:busy},experiment)},stop=()=>send({act:"stop_study",study:head.id}),mayPropose=head.may_propose&&entry?.state==="succeeded"&&entry.number>0&&entry.id!==head.best,isUnconfirmed=head.verdict?head.verdict!=="better":head.control?.outcome==="changed";return u3("div",{class:isUnconfirmed?"hx-part board unconfirmed":"hx-part board",children:[u3("header",{children:[u3(Title,{head,go}),u3("div",{class:"board-buttons",children:[head.may_stop&&u3(Twice,{label:"Stop",again:"Stop without a proposal?",act:stop,disabled:busy}),head.may_propose&&head.best!=="baseline"&&propose(head.best,`Propose best (${head.best})`,"leading"),u3(Decision,{head,go})]})]}),u3(Said,{text:said}),u3(Doubts,{texts:[error,...head.errors].filter(Boolean)}),entry?u3(S,{children:[u3(Limits,{head,entries,control}),u3("div",{class:"board-columns",children:[u3("div",{children:[u3("section",{class:"panel",children:[u3("div",{class:"title-row",children:[u3("h3",{children:"Best so far"}),u3("span",{class:"dim",children:whichIsBetter(head.direction)}),u3("span",{class:"legend dim",children:[u3("i",{class:"ok",children:"\u25CF"})," kept ",u3("i",{children:"\u25CB"})," dropped ",u3("i",{class:"bad",children:"\u25CB"})," failed",!!head.control?.spread&&[u3("i",{class:"spread"})," spread"]]})]}),u3(Chart2,{head,entries,selected,select})]}),u3(Experiments,{entries,head,selected,select})]}),u3(Experiment,{entry,entries,tab,turn,select,details:details?.id===selected?details:void 0,head,children:mayPropose&&propose(selected,`Propose ${selected}`,"")})]})]}):u3(Terms,{of:head.terms,title:"What its opening allows"})]})}function Title({head,go}){let[word,tone]=STATUS[head.status];return u3("div",{children:[u3("div",{class:"title-row",children:[u3("h2",{children:head.title}),u3(Badge,{tone,children:word}),head.verdict&&u3(Verdict,{of:head.verdict,prefix:"Verdict: "})]}),u3("p",{class:"dim",children:["A study of"," ",u3(Link,{act:go&&(()=>go({page:"Run",run:head.run})),children:[head.run," v",head.version]}),head.opened_at!==null&&`, opened by ${head.opener} ${ago(head.opened_at)}`,"."," ",head.status==="open"&&"At a limit it ends, and proposes its best.",head.why&&`${head.status==="refused"?"Not opened":"Ended"}: ${head.why}.`]})]})}function Decision({head,go}){let proposal=head.status==="waiting"?head.opening:head.proposal,isOpen2=head.status==="waiting"||head.proposal_state==="OPEN";if(!proposal)return null;let text2=`${proposal} is ${isOpen2?"open to votes":head.proposal_state.toLowerCase()}`;return go?u3("button",{type:"button",class:isOpen2?"leading":"",onClick:()=>go({page:"Review",proposal}),children:isOpen2?`Review ${proposal}`:text2}):u3(Badge,{tone:isOpen2?"warn":"",children:text2})}function Limits({head,entries,control}){useClock(head.status==="open");let tried=entries.length-1,running=entries.filter(({state})=>state==="running").length,seconds=Math.min(head.most_seconds,(head.ended_at??now())-(head.opened_at??0)),remarks=head.terms.doubts.filter(text2=>!head.warnings.includes(text2));return u3("div",{class:"limits",children:[u3("div",{class:"gauges",children:[u3("div",{children:[u3("p",{class:"dim",children:[head.objective," \xB7 ",tried?`best of ${tried.toLocaleString("en")}`:"baseline"]}),head.figures&&u3(Best,{of:head.figures})]}),u3(Gauge,{label:"Experiments",share:tried/head.most_experiments,used:tried.toLocaleString("en"),children:`of ${head.most_experiments.toLocaleString("en")}${running?` \xB7 ${running} running`:""}`}),u3(Gauge,{label:"Time",share:seconds/head.most_seconds,used:duration(seconds),children:`of ${duration(head.most_seconds)}`})]}),head.control&&u3(Control,{of:head.control,details:control}),u3(Doubts,{texts:head.warnings}),u3("details",{children:[u3("summary",{children:["May change ",head.may_change.join(", "),remarks.length>0&&u3("span",{class:"dim",children:[" \xB7 ",counted(remarks.length,"note")]})]}),u3(Terms,{of:{...head.terms,doubts:remarks}})]})]})}var Best=({of})=>u3("p",{children:[u3("strong",{children:u3(Figure,{text:of.after})})," ",u3(Figure,{text:of.spread})," ",(of.share||of.before!==of.after)&&u3("span",{class:"dim",children:["from ",u3(Figure,{text:of.before})]})," ",of.before!==of.after&&u3("b",{children:u3(Figure,{text:of.share,tone:of.is_clear?"ok":"dim"})})]}),Gauge=({label,used,share,children})=>u3("div",{children:[u3("p",{class:"dim",children:label}),u3("p",{children:[u3("b",{children:used})," ",u3("span",{class:"dim",children})]}),u3("div",{class:"gauge",children:u3("i",{style:{width:`${100*Math.min(1,share)}%`}})})]});function Studies({data,channel,go}){let{study,studies,key}=data;return u3("main",{class:"hx-part studies",children:[studies.length>1&&u3("label",{class:"dim",children:["Study"," ",u3("select",{value:study,onChange:event=>go({page:"Studies",study:event.currentTarget.value}),children:studies.map(id=>u3("option",{children:id},id))})]}),study?u3(Board,{study,channel,go},`${study} ${key}`):u3(S,{children:[u3("h2",{children:"Studies"}),u3("p",{class:"dim",children:["No study yet. In one, agents try changes in a sandbox, and the best comes to you with its evidence. Open one in a notebook: ",u3("code",{children:'run.improve("evaluate.rmse", may_change=["model"])'})]})]})]})}var pages_default=`/* The pages of a lab. The colours and the controls are those of workbench.css. */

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
`);var PAGES=["Decide","Run","Studies","Runs","Compare","Agents","Workers","Drafts"],SEARCH_AFTER=250,sent={model:null,count:0,latest:[]};function say(model,...messages){return model.send?messages.forEach(message=>model.send(message)):(sent.model!==model&&Object.assign(sent,{model,latest:[]}),sent.latest=[...sent.latest,...messages.map(message=>({...message,number:++sent.count}))].slice(-20),model.set("said",{latest:sent.latest}),model.save_changes())}var Bench=class{constructor(model,box2){Object.assign(this,{model,box:box2,parts:{},changed:()=>{},graph:[],told:new Map,count:0,groupName:"",keys:!0,sources:new Map,boards:new Set})}say(message){say(this.model,message)}go(change){this.say({t:"go",...change})}listen(hear){return this.boards.add(hear),()=>this.boards.delete(hear)}acts(message){let n3=++this.count;return this.say({t:"do",n:n3,...message}),new Promise(done=>this.told.set(n3,done))}receive(message){if(message=message.t?message:message.data,message.t==="show")restoreSources(this.sources,message.parts),this.parts={...this.parts,...message.parts},this.changed();else if(message.t==="there")say(this.model,{t:"hello"},{t:"graph"});else if(message.t==="ledger")for(let hear of this.boards)hear(message);else if(message.t==="done")this.told.get(message.n)?.(message.text),this.told.delete(message.n);else for(let hear of this.graph)hear(message)}};function Graph({bench,node,groups=!0}){let at=A2(),host=A2(()=>{});return h2(()=>{let searching=0,heard={"msg:custom":fn=>{bench.graph=[fn]},"msg:host":fn=>{host.current=fn}};return render({model:{get:name=>({theme:{fills:!0},groups})[name],on:(kind,fn)=>heard[kind]?.(fn),off:()=>{bench.graph=[]},send(message){message.t==="hello"?bench.say({t:"graph"}):message.t==="select"?bench.go({node:message.node??"",group:[]}):message.t==="group"?(bench.groupName=message.name,bench.go({group:message.nodes,node:""})):message.t==="search"&&(clearTimeout(searching),searching=setTimeout(()=>bench.go({search:message.text}),SEARCH_AFTER))}},el:at.current})},[]),h2(()=>host.current({node}),[node]),bench.find=text2=>host.current({search:text2}),m2`<div class="graph" ref=${at} />`}function Header({run,nav,me,bench}){let[said,say2]=d2(""),steer=async verb=>say2(await bench.acts({act:"steer",verb})),facts=[`${run.done} of ${run.nodes} done`,run.running>0&&`${run.running} running`,run.best&&m2`best ${run.best.metric==="value"?"":run.best.metric} <b>${run.best.text}</b>`,run.spent,run.left>0&&`about ${duration(run.left)} left`,run.starting&&"workers are starting"].filter(Boolean),may=me.name&&!run.past&&!run.finished;return m2`<header class="top">
    ${nav?.runs.length>1?m2`<select class="title" aria-label="Run" value=${run.run} onChange=${event=>bench.go({run:event.target.value,page:"Run"})}>
      ${nav.runs.map(name=>m2`<option key=${name} value=${name}>${name}</option>`)}</select>`:m2`<b class="title">${run.run}</b>`}
    <span class="dim">v${run.version}</span>
    <${Chip} tone=${run.word==="Waits for you"?"needs":run.status.toLowerCase()} text=${run.past?"Earlier":run.word} />
    ${run.chips.map(chip=>m2`<${Chip} key=${chip.text} tone=${chip.tone} text=${chip.text} title="Find them" onClick=${()=>bench.find(chip.search)} />`)}
    <span class="facts">${facts.map((fact,k3)=>m2`${k3>0&&" \xB7 "}${fact}`)}</span>
    <span class="acts">${may&&!run.resting&&m2`<button type="button" onClick=${()=>steer(run.paused?"resume":"pause")}>${run.paused?"Resume":"Pause"}</button>
      <${Twice} label="Cancel" again="Cancel the run?" act=${()=>steer("cancel")} />`}
    ${may&&run.resting&&run.failed>0&&m2`<button type="button" onClick=${async()=>say2(await bench.acts({act:"retry"}))}>Run failed again</button>`}
    ${may&&run.stale>0&&m2`<button type="button" onClick=${async()=>say2(await bench.acts({act:"stale"}))}>Run stale again</button>`}</span>
    ${said&&m2`<span role="status" class="bad">${said}</span>`}</header>`}function Run({bench,parts}){let{run,decisions=[],questions=[],node,more={},group,pane,me}=parts,[side,turn]=d2("decisions"),selected=node?.node??(group?bench.groupName:"");if(h2(()=>{turn(selected?"node":"decisions")},[selected]),!run)return m2`<main class="page">${parts.nav?.runs.length?m2`<${Empty}>Loading …<//>`:m2`<h2>Run</h2><${NoRuns} />`}</main>`;let acts=message=>bench.acts(message),go=change=>bench.go(change),may=!!me.name&&!run.past&&!run.finished,waiting=questions.length+decisions.filter(isOpen).length,names=[["decisions",waiting===0?"Decisions":waiting===1?"1 decision":`${waiting} decisions`],...selected?[["node",selected]]:[]],open=side==="node"&&selected?"node":"decisions";return m2`<main class="run"><${Header} run=${run} nav=${parts.nav} me=${me} bench=${bench} />
    <section class="picture" aria-label="Graph"><${Graph} bench=${bench} node=${node?.node??""} /></section>
    <aside class=${open==="decisions"&&waiting>0?"first":""}><${Tabs} names=${names} open=${open} pick=${turn} label="Beside the graph" />
      <div class="side">${open==="node"?node?m2`<${NodePanel} node=${node} more=${more} tab=${bench.tab??"Result"} acts=${may?acts:void 0}
          go=${change=>{change.tab&&(bench.tab=change.tab),go(change)}} />`:m2`<${GroupPanel} group=${group} name=${bench.groupName} go=${go} />`:m2`${questions.map(asked=>m2`<${Question} key=${asked.id+asked.seen} asked=${asked} acts=${acts} />`)}<${Decisions} cards=${decisions} viewer=${me.name} acts=${acts} review=${me.cell?void 0:proposal=>go({page:"Review",proposal})} />
          ${waiting===0&&m2`<${Empty}>Nothing waits for a decision. Select a node to see its result.<//>`}
          ${run.failures.length>0&&m2`<${Failed} failures=${run.failures} go=${go} />`}
          ${waiting>0&&me.keys&&m2`<${Keys} bench=${bench} />`}`}</div></aside>
    ${pane&&m2`<section class="pane"><${Tabs} names=${me.panes.map(name=>[name])} open=${pane.name} pick=${name=>go({pane:name})} label="Below the graph">
        <${Moments} run=${run} go=${go} /><//>
      <div class="content"><${Pane} pane=${pane} run=${run} node=${node?.node} go=${go} acts=${may?acts:void 0} /></div></section>`}</main>`}var Failed=({failures,go})=>m2`<section class="failures"><h4>Failed</h4>${failures.map(each=>m2`<p key=${each.node}>
  <button type="button" class="link bad" onClick=${()=>go({node:each.node,group:[]})}>✕ ${each.node}</button><br />${each.error}</p>`)}</section>`,Keys=({bench})=>m2`<label class="dim keys"><input type="checkbox" checked=${bench.keys} onChange=${event=>{bench.keys=event.target.checked}} />
  keys: a approve, r reject, c ask for changes, j and k next and previous, Enter review</label>`,PATIENCE=3e3;function Unanswered(){let[late,setLate]=d2(!1);return h2(()=>{let timer=setTimeout(()=>setLate(!0),PATIENCE);return()=>clearTimeout(timer)},[]),m2`<p class="empty">${late?"Waiting for Python. This view needs a running server or kernel, so it stays empty in a saved page; use run.report(path) for that.":"Loading \u2026"}</p>`}function App({bench,View}){let[,again]=d2(0);h2(()=>{let due=0;return bench.changed=()=>{due||=requestAnimationFrame(()=>{due=0,again(n3=>n3+1)})},bench.say({t:"hello"}),()=>{cancelAnimationFrame(due),bench.changed=()=>{}}},[]);let{parts}=bench,{me,place,nav,notice}=parts;if(!me||!me.cell&&!place)return m2`<${Unanswered} />`;bench.box.classList.add(me.cell?"single":"pages");let acts=message=>bench.acts(message),go=change=>bench.go(change),told=bench.gone||notice||me.warning,note=told&&m2`<p class="notice" role="alert">${told}</p>`;if(me.cell)return m2`${note}<${View??Run} bench=${bench} parts=${parts} />`;let pages=PAGES.filter(page=>page!=="Drafts"||nav?.drafts||place.page==="Drafts"),data=parts[place.page.toLowerCase()],loading=m2`<main class="page"><${Empty}>Loading …<//></main>`,shown={Review:()=>data.card&&data.card.id!==place.proposal?loading:m2`<${Review} data=${data} acts=${acts} go=${go} pages=${me.pages} />`,Studies:()=>m2`<${Studies} data=${data} channel=${bench} go=${go} />`,Decide:()=>m2`<${Decide} data=${data} acts=${acts} go=${go} />${data.cards.length>0&&me.keys&&m2`<${Keys} bench=${bench} />`}`,Runs:()=>m2`<${Runs} data=${data} go=${go} />`,Compare:()=>m2`<${Compare} data=${data} run=${parts.run} nav=${nav} go=${go} />`,Agents:()=>m2`<${Agents} data=${data} />`,Workers:()=>m2`<${Workers} data=${data} acts=${acts} />`,Drafts:()=>m2`<${Drafts} data=${data} acts=${me.name?acts:void 0} />`};return m2`<nav aria-label="Pages" hidden=${!!me.pages}>${pages.map(page=>m2`<button type="button" key=${page} aria-current=${(place.page==="Review"?"Decide":place.page)===page?"page":void 0}
      aria-label=${page==="Decide"&&nav?.waiting>0?`${page}, ${nav.waiting} waiting`:page} onClick=${()=>go({page})}>
      <${Icon2} name=${page} size=${20} />${page}${page==="Decide"&&nav?.waiting>0&&m2`<b class="badge">${nav.waiting}</b>`}</button>`)}
      <small class="dim" title=${`Saved data survives ${me.survives}.`}>${me.who}</small></nav>
    <div class="shown">${note}${me.pages&&m2`<p class="dim signed-in">${me.who}</p>`}${place.page==="Run"?m2`<${Run} bench=${bench} parts=${parts} />`:data?.none===!0?m2`<main class="page"><h2>${place.page}</h2><${NoRuns} /></main>`:data?shown[place.page]():loading}</div>`}var CHOICES2={a:"approve",r:"reject",c:"request_changes",Enter:"open"};function pressed(event,root,bench){let at=root.activeElement;if(!bench.keys||!bench.parts.me?.keys||event.ctrlKey||event.metaKey||event.altKey||event.defaultPrevented||at?.matches("input:not([type=checkbox]), select, textarea, canvas"))return;let cards2=[...root.querySelectorAll(".card[data-proposal], .review[data-proposal]")],card=at?.closest(".card")??cards2[0],step={j:1,n:1,k:-1,p:-1}[event.key],choice=CHOICES2[event.key];if(!card||!step&&!choice||event.key==="Enter"&&at!==card)return;if(event.preventDefault(),step){let next=at?.closest(".card")?cards2[(cards2.indexOf(card)+step+cards2.length)%cards2.length]:card;return next.focus(),void next.scrollIntoView({block:"nearest"})}let button=card.querySelector(`[data-act=${choice}]`),reason=card.querySelector("input.reason");if(!(event.key==="a"&&!scrolledThrough(card,root))){if(event.key==="a"||event.key==="Enter"||!reason)return void button?.click();reason.focus(),reason.placeholder=choice==="reject"?"reason (Enter rejects)":"what should change? (Enter sends it)",reason.onkeydown=typed2=>{typed2.key==="Escape"&&reason.blur(),typed2.key==="Enter"&&setTimeout(()=>button.click())}}}function render2({model,el,View=void 0}){let root=el.shadowRoot??el.attachShadow({mode:"open"});el.dataset.lmSuppressShortcuts="true";let box2=Object.assign(document.createElement("div"),{className:"wb"}),bench=new Bench(model,box2);el.classList.add("hexdag-workbench"),el.append(Object.assign(document.createElement("style"),{textContent:".cell-output-ipywidget-background:has(.hexdag-workbench) { background: transparent !important }"})),root.replaceChildren(Object.assign(document.createElement("style"),{textContent:STYLES}),box2);let receive=message=>bench.receive(message),stopFollowing=followTheme(el,box2,()=>bench.changed()),keys=event=>pressed(event,root,bench),keyboard=model.get("cell")?el:document;keyboard.addEventListener("keydown",keys);let disconnected=()=>{let run=bench.parts.run?.run,attach=run?` To continue the run, call lab.attach(${JSON.stringify(run)}) in a new cell.`:"";bench.gone=`The kernel of this cell has stopped, so the graph is no longer updated.${attach}`,bench.changed()};return model.send&&model.on("comm_live_update",disconnected),model.on("msg:custom",receive),box2.classList.toggle("embedded",!!model.get("cell")),R(m2`<${App} bench=${bench} View=${View} />`,box2),()=>{R(null,box2),bench.say({t:"bye"}),stopFollowing(),keyboard.removeEventListener("keydown",keys),model.off("msg:custom",receive)}}var kernels=new WeakMap;function rememberKernel({widget_manager:manager}){manager?.kernel&&kernels.set(manager,manager.kernel)}function connected(model){let kernel=model.widget_manager&&kernels.get(model.widget_manager);if(!kernel)return[model,()=>{}];if(!kernel.isDisposed)return[{...model,send:message=>kernel.isDisposed?void 0:model.send(message)},()=>{}];let own=kernel.clone({handleComms:!1}),comm=model.get("comm_id"),listeners=new Set;return own.iopubMessage.connect((_3,{content:content2})=>{if(!(content2.comm_id!==comm||content2.data?.method!=="custom"))for(let listener of listeners)listener(content2.data.content)}),[{get:name=>model.get(name),send:message=>own.sendShellMessage(commMessage(own,comm,message)),on:(event,listener)=>event==="msg:custom"&&listeners.add(listener),off:(_3,listener)=>listeners.delete(listener)},()=>own.dispose()]}function commMessage(kernel,comm,content2){return{channel:"shell",header:{msg_id:crypto.getRandomValues(new Uint32Array(4)).join("-"),msg_type:"comm_msg",session:kernel.clientId,username:"",date:new Date().toISOString(),version:"5.3"},parent_header:{},metadata:{},content:{comm_id:comm,data:{method:"custom",content:content2}},buffers:[]}}function Wave({wave,current,selected,select}){let{number,name,total,done,running,failed,nodes}=wave,text2=[`${done} of ${total} done`,running&&`${running} running`,failed&&`${failed} failed`].filter(Boolean).join(" \xB7 "),button=([node,state])=>m2`<button
      type="button"
      key=${node}
      class=${state.toLowerCase()}
      aria-pressed=${String(node===selected)}
      title=${`${node}: ${STATE_WORDS[state]}`}
      onClick=${()=>select(node===selected?"":node)}
    >
      <span role="img" aria-label=${STATE_WORDS[state]}>${STATE_SIGNS[state]}</span> ${node}
    </button>`;return m2`<li aria-current=${current?"step":void 0}>
    <h4 title=${name}><span class="dim">Wave ${number}</span> ${name}</h4>
    <div
      class="progress"
      role="progressbar"
      aria-label=${`Wave ${number}`}
      aria-valuemax=${total}
      aria-valuenow=${done}
      aria-valuetext=${text2}
    >
      ${Object.entries({done,running,failed}).map(([kind,count])=>m2`<i key=${kind} class=${kind} style=${{width:`${100*count/total}%`}} />`)}
    </div>
    <p class="dim">${text2}</p>
    ${nodes.map(button)}
    ${total>nodes.length&&m2`<p class="dim">and ${(total-nodes.length).toLocaleString("en")} more</p>`}
  </li>`}function WaveList({waves,selected,select}){let list=A2(null);h2(()=>{let current=list.current?.querySelector("[aria-current]");current instanceof HTMLElement&&list.current?.scrollTo({left:current.offsetLeft-current.offsetWidth/2})},[waves.current]);let first=waves.shown[0]?.number??1;return m2`<ol class="waves" aria-label="Waves" ref=${list}>
      ${waves.shown.map(wave=>m2`<${Wave}
            key=${wave.number}
            wave=${wave}
            current=${wave.number===waves.current}
            selected=${selected}
            select=${select}
          />`)}
    </ol>
    ${waves.shown.length<waves.count&&m2`<p class="dim">Waves ${first} to ${first+waves.shown.length-1} of ${waves.count}</p>`}`}function useResultId({bench,parts:{result_id}}){h2(()=>{result_id!==void 0&&bench.go({result_id})},[result_id])}function Waves({bench,parts}){useResultId({bench,parts});let{run,waves,place,me}=parts;if(!run||!waves)return null;let selected=place?.node??"";return m2`<section class="run" aria-label=${`Waves of ${run.run}`}>
    <${Header} run=${run} me=${me} bench=${bench} />
    <${WaveList} waves=${waves} selected=${selected} select=${node=>bench.go({node})} />
    <div class="picture"><${Graph} bench=${bench} node=${selected} groups=${!1} /></div>
  </section>`}function NodeResult({bench,parts}){useResultId({bench,parts});let[tab,setTab]=d2("Result");if(!parts.node)return parts.notice?null:m2`<${Empty}>Select a node to see its result.<//>`;let go=change=>{change.tab&&setTab(change.tab),bench.go(change)};return m2`<${NodePanel} node=${parts.node} more=${parts.more??{}} tab=${tab} go=${go} />`}function VersionDiff({bench,parts}){return parts.compare?m2`<${Compare} data=${parts.compare} run=${parts.run} nav=${{runs:[]}} go=${bench.go.bind(bench)} />`:null}function StudyBoard({bench,parts}){let selects=experiment=>bench.go({experiment}),follows=best=>bench.go({best});return m2`<${Board} channel=${bench} shown=${parts.place?.experiment} selects=${selects} follows=${follows} />`}var VIEWS={Waves,NodeResult,VersionDiff,StudyBoard};var widgets_default=`/* A widget fills the element that its host provides. If that has no size, the content gives it one. */
.wb.embedded[data-widget] {
  display: flex;
  flex-direction: column;
  height: 100%;
  max-height: inherit;
  overflow: auto;
  contain-intrinsic-inline-size: 600px;
}

.wb.embedded[data-widget] > * {
  flex: none;
}

.wb.embedded[data-widget="Dashboard"].pages {
  display: grid;
}

.wb.embedded[data-widget] > .run {
  flex: 1 0 auto;
}

.wb.embedded[data-widget="Waves"] > .run {
  flex-shrink: 1;
}

[data-widget] > nav[hidden] {
  display: none;
}

[data-widget] .signed-in {
  margin: 0;
  padding: 8px 12px 0;
  font-size: 12px;
}

[data-widget="NodeResult"] > :not(.notice) {
  padding: 12px;
}

[data-widget]:not([data-widget="Dashboard"]) .shown {
  overflow: visible;
  background: none;
}

[data-widget]:not([data-widget="Dashboard"]) .page {
  max-width: none;
  padding: 12px;
}

[data-widget="Waves"] > .run {
  display: flex;
  flex-direction: column;
}

[data-widget="Waves"] > .run > .picture {
  flex: 1 1 auto;
  height: 320px;
  min-height: 220px;
}

[data-widget="Waves"] > .run > p {
  padding: 0 12px;
}

.waves {
  position: relative;
  display: flex;
  gap: 16px;
  margin: 0;
  padding: 0 12px 8px;
  overflow-x: auto;
  list-style: none;
}

.waves > li {
  flex: 1 0 120px;
  min-width: 0;
}

.waves h4,
.waves button {
  overflow: hidden;
  text-overflow: ellipsis;
  white-space: nowrap;
}

.waves h4 > span {
  display: block;
  font-weight: 400;
}

.wb .waves button {
  display: block;
  width: 100%;
  min-height: 24px;
  padding: 1px 4px;
  border-color: transparent;
  text-align: left;
}

.wb .waves button[aria-pressed="true"] {
  border-color: var(--accent);
  font-weight: 600;
}

.waves .progress {
  display: flex;
  height: 6px;
  overflow: hidden;
  border-radius: 3px;
  background: var(--line);
}

.waves .progress > i {
  background: currentcolor;
}

.waves i.done,
.waves .succeeded > span {
  color: var(--ok);
}

.waves i.running,
.waves .running > span {
  color: var(--accent);
}

.waves i.failed,
.waves :is(.failed, .blocked) > span {
  color: var(--bad);
}

.waves .suspended > span {
  color: var(--warn);
}
`;function mount(el,style,draw3){let host=document.createElement("div"),box2=Object.assign(document.createElement("div"),{className:"hx-root"});host.dataset.lmSuppressShortcuts="true",host.attachShadow({mode:"open"}).append(Object.assign(document.createElement("style"),{textContent:style}),box2),el.append(host);let stopFollowing=followTheme(host,box2);return{update:data=>R(draw3(data),box2),dispose(){stopFollowing(),R(null,box2),host.remove()}}}var diff=el=>mount(el,DIFF_STYLE,data=>u3(Diff2,{of:data}));function cards(el,acts,form={}){return mount(el,CARD_STYLE,data=>[data.questions?.map(asked=>u3(Question,{asked,acts},asked.id+asked.seen)),data.cards.map(card=>u3(Card,{card,acts,...form},card.id))])}function board(el,say2,selects){let listeners=new Set,waiting=new Map,count=Math.floor(Math.random()*1e9),channel={say:say2,listen(hear){return listeners.add(hear),()=>listeners.delete(hear)},acts:action=>new Promise(done=>{waiting.set(++count,done),say2({t:"do",n:count,...action})})},view=mount(el,TABLE_STYLE+board_default,()=>u3(Board,{channel,selects}));return view.update(void 0),{receive(message){if(message.t==="ledger")for(let hear of listeners)hear(message);message.t==="there"&&listeners.size&&say2({t:"board"}),message.t==="done"&&(waiting.get(message.n)?.(message.text),waiting.delete(message.n))},dispose(){view.dispose(),say2({t:"bye"})}}}function draw2(model,el){let kind=String(model.get("kind")??""),remove=render2({model,el,View:VIEWS[kind]});return kind&&(el.shadowRoot?.querySelector(".wb")?.setAttribute("data-widget",kind),el.shadowRoot?.append(Object.assign(document.createElement("style"),{textContent:widgets_default}))),remove}var drawn3=new WeakMap;function drawInPanel(panel,container,view){drawn3.get(view)?.();let listener,receive=packed=>listener?.(packed.json?JSON.parse(packed.json):packed);panel.on("msg:custom",receive);let model={get:name=>({kind:panel.esm_constants.kind,cell:!0})[name],send:message=>panel.send_msg(message),on(event,added){event==="msg:custom"&&(listener=added)},off:()=>panel.off("msg:custom",receive)};Object.assign(container.style,{width:"100%",height:"100%",minHeight:"inherit",maxHeight:"inherit"});let el=container.appendChild(document.createElement("div"));Object.assign(el.style,{height:"100%",maxHeight:"inherit"});let remove=draw2(model,el);drawn3.set(view,remove),panel.on("remove",remove)}function render3(host){if(host.view)return drawInPanel(host.model,host.el,host.view);let[model,disconnect]=connected(host.model),remove=draw2(model,host.el);return()=>{remove(),disconnect()}}var initialize=({model})=>rememberKernel(model),hosts_default={initialize,render:render3};export{board,cards,hosts_default as default,diff};
/*! Bundled license information:

lucide-preact/dist/esm/shared/src/utils/mergeClasses.mjs:
lucide-preact/dist/esm/shared/src/utils/toKebabCase.mjs:
lucide-preact/dist/esm/shared/src/utils/toLucideIconData.mjs:
lucide-preact/dist/esm/shared/src/utils/toCamelCase.mjs:
lucide-preact/dist/esm/shared/src/utils/toPascalCase.mjs:
lucide-preact/dist/esm/shared/src/build/defaultAttributes.mjs:
lucide-preact/dist/esm/shared/src/build/buildLucideIconNode.mjs:
lucide-preact/dist/esm/shared/src/utils/hasA11yProp.mjs:
lucide-preact/dist/esm/context.mjs:
lucide-preact/dist/esm/Icon.mjs:
lucide-preact/dist/esm/createLucideIcon.mjs:
lucide-preact/dist/esm/icons/arrow-left-right.mjs:
lucide-preact/dist/esm/icons/bot.mjs:
lucide-preact/dist/esm/icons/check.mjs:
lucide-preact/dist/esm/icons/circle-question-mark.mjs:
lucide-preact/dist/esm/icons/equal.mjs:
lucide-preact/dist/esm/icons/flask-conical.mjs:
lucide-preact/dist/esm/icons/git-pull-request.mjs:
lucide-preact/dist/esm/icons/inbox.mjs:
lucide-preact/dist/esm/icons/list.mjs:
lucide-preact/dist/esm/icons/loader-circle.mjs:
lucide-preact/dist/esm/icons/lock.mjs:
lucide-preact/dist/esm/icons/message-circle-question-mark.mjs:
lucide-preact/dist/esm/icons/minus.mjs:
lucide-preact/dist/esm/icons/pause.mjs:
lucide-preact/dist/esm/icons/pencil-line.mjs:
lucide-preact/dist/esm/icons/play.mjs:
lucide-preact/dist/esm/icons/refresh-cw.mjs:
lucide-preact/dist/esm/icons/server.mjs:
lucide-preact/dist/esm/icons/star.mjs:
lucide-preact/dist/esm/icons/triangle-exclamation-point.mjs:
lucide-preact/dist/esm/icons/unplug.mjs:
lucide-preact/dist/esm/icons/user.mjs:
lucide-preact/dist/esm/icons/workflow.mjs:
lucide-preact/dist/esm/icons/x.mjs:
lucide-preact/dist/esm/lucide-preact.mjs:
  (**
   * @license lucide-preact v1.74.0 - ISC
   *
   * This source code is licensed under the ISC license.
   * See the LICENSE file in the root directory of this source tree.
   *)
*/
