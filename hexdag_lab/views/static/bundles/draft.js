/*! Built from pages/draft_widget.js by `make bundles`. Contains htm 3.1.1 (Apache-2.0), preact 10.29.8 (MIT). */
var n,l,u,t,i,r,o,e,f,c,a,s,h,p,v,y,d={},w=[],_=/acit|ex(?:s|g|n|p|$)|rph|grid|ows|mnc|ntw|ine[ch]|zoo|^ord|itera/i,g=Array.isArray;function m(n3,l3){for(var u3 in l3)n3[u3]=l3[u3];return n3}function b(n3){n3&&n3.parentNode&&n3.parentNode.removeChild(n3)}function k(l3,u3,t5){var i3,r3,o4,e3={};for(o4 in u3)o4=="key"?i3=u3[o4]:o4=="ref"?r3=u3[o4]:e3[o4]=u3[o4];if(arguments.length>2&&(e3.children=arguments.length>3?n.call(arguments,2):t5),typeof l3=="function"&&l3.defaultProps!=null)for(o4 in l3.defaultProps)e3[o4]===void 0&&(e3[o4]=l3.defaultProps[o4]);return x(l3,e3,i3,r3,null)}function x(n3,t5,i3,r3,o4){var e3={type:n3,props:t5,key:i3,ref:r3,__k:null,__:null,__b:0,__e:null,__c:null,constructor:void 0,__v:o4??++u,__i:-1,__u:0};return o4==null&&l.vnode!=null&&l.vnode(e3),e3}function S(n3){return n3.children}function C(n3,l3){this.props=n3,this.context=l3}function $(n3,l3){if(l3==null)return n3.__?$(n3.__,n3.__i+1):null;for(var u3;l3<n3.__k.length;l3++)if((u3=n3.__k[l3])!=null&&u3.__e!=null)return u3.__e;return typeof n3.type=="function"?$(n3):null}function I(n3){if(n3.__P&&n3.__d){var u3=n3.__v,t5=u3.__e,i3=[],r3=[],o4=m({},u3);o4.__v=u3.__v+1,l.vnode&&l.vnode(o4),q(n3.__P,o4,u3,n3.__n,n3.__P.namespaceURI,32&u3.__u?[t5]:null,i3,t5??$(u3),!!(32&u3.__u),r3),o4.__v=u3.__v,o4.__.__k[o4.__i]=o4,D(i3,o4,r3),u3.__e=u3.__=null,o4.__e!=t5&&P(o4)}}function P(n3){if((n3=n3.__)!=null&&n3.__c!=null)return n3.__e=n3.__c.base=null,n3.__k.some(function(l3){if(l3!=null&&l3.__e!=null)return n3.__e=n3.__c.base=l3.__e}),P(n3)}function A(n3){(!n3.__d&&(n3.__d=!0)&&i.push(n3)&&!H.__r++||r!=l.debounceRendering)&&((r=l.debounceRendering)||o)(H)}function H(){try{for(var n3,l3=1;i.length;)i.length>l3&&i.sort(e),n3=i.shift(),l3=i.length,I(n3)}finally{i.length=H.__r=0}}function L(n3,l3,u3,t5,i3,r3,o4,e3,f3,c3,a3){var s3,h3,p3,v3,y2,_2,g2=t5&&t5.__k||w,m4=l3.length;for(f3=T(u3,l3,g2,f3,m4),s3=0;s3<m4;s3++)(p3=u3.__k[s3])!=null&&(h3=p3.__i!=-1&&g2[p3.__i]||d,p3.__i=s3,_2=q(n3,p3,h3,i3,r3,o4,e3,f3,c3,a3),v3=p3.__e,p3.ref&&h3.ref!=p3.ref&&(h3.ref&&J(h3.ref,null,p3),a3.push(p3.ref,p3.__c||v3,p3)),y2==null&&v3!=null&&(y2=v3),4&p3.__u?(f3=j(p3,f3,n3),h3.__e&&(h3.__e=null)):typeof p3.type=="function"&&_2!==void 0?f3=_2:v3&&(f3=v3.nextSibling),p3.__u&=-7);return u3.__e=y2,f3}function T(n3,l3,u3,t5,i3){var r3,o4,e3,f3,c3,a3=u3.length,s3=a3,h3=0;for(n3.__k=new Array(i3),r3=0;r3<i3;r3++)(o4=l3[r3])!=null&&typeof o4!="boolean"&&typeof o4!="function"?(typeof o4=="string"||typeof o4=="number"||typeof o4=="bigint"||o4.constructor==String?o4=n3.__k[r3]=x(null,o4,null,null,null):g(o4)?o4=n3.__k[r3]=x(S,{children:o4},null,null,null):o4.constructor===void 0&&o4.__b>0?o4=n3.__k[r3]=x(o4.type,o4.props,o4.key,o4.ref?o4.ref:null,o4.__v):n3.__k[r3]=o4,f3=r3+h3,o4.__=n3,o4.__b=n3.__b+1,e3=null,(c3=o4.__i=O(o4,u3,f3,s3))!=-1&&(s3--,(e3=u3[c3])&&(e3.__u|=2)),e3==null||e3.__v==null?(c3==-1&&(i3>a3?h3--:i3<a3&&h3++),typeof o4.type!="function"&&(o4.__u|=4)):c3!=f3&&(c3==f3-1?h3--:c3==f3+1?h3++:(c3>f3?h3--:h3++,o4.__u|=4))):n3.__k[r3]=null;if(s3)for(r3=0;r3<a3;r3++)(e3=u3[r3])!=null&&(2&e3.__u)==0&&(e3.__e==t5&&(t5=$(e3)),K(e3,e3));return t5}function j(n3,l3,u3){var t5,i3;if(typeof n3.type=="function"){for(t5=n3.__k,i3=0;t5&&i3<t5.length;i3++)t5[i3]&&(t5[i3].__=n3,l3=j(t5[i3],l3,u3));return l3}n3.__e!=l3&&(l3&&n3.type&&!l3.parentNode&&(l3=$(n3)),l3=u3.insertBefore(n3.__e,l3||null));do l3=l3&&l3.nextSibling;while(l3!=null&&l3.nodeType==8);return l3}function O(n3,l3,u3,t5){var i3,r3,o4,e3=n3.key,f3=n3.type,c3=l3[u3],a3=c3!=null&&(2&c3.__u)==0;if(c3===null&&e3==null||a3&&e3==c3.key&&f3==c3.type)return u3;if(t5>(a3?1:0)){for(i3=u3-1,r3=u3+1;i3>=0||r3<l3.length;)if((c3=l3[o4=i3>=0?i3--:r3++])!=null&&(2&c3.__u)==0&&e3==c3.key&&f3==c3.type)return o4}return-1}function z(n3,l3,u3){l3[0]=="-"?n3.setProperty(l3,u3??""):n3[l3]=u3==null?"":typeof u3!="number"||_.test(l3)?u3:u3+"px"}function N(n3,l3,u3,t5,i3){var r3,o4;n:if(l3=="style")if(typeof u3=="string")n3.style.cssText=u3;else{if(typeof t5=="string"&&(n3.style.cssText=t5=""),t5)for(l3 in t5)u3&&l3 in u3||z(n3.style,l3,"");if(u3)for(l3 in u3)t5&&u3[l3]==t5[l3]||z(n3.style,l3,u3[l3])}else if(l3[0]=="o"&&l3[1]=="n")r3=l3!=(l3=l3.replace(s,"$1")),o4=l3.toLowerCase(),l3=o4 in n3||l3=="onFocusOut"||l3=="onFocusIn"?o4.slice(2):l3.slice(2),n3.l||(n3.l={}),n3.l[l3+r3]=u3,u3?t5?u3[a]=t5[a]:(u3[a]=h,n3.addEventListener(l3,r3?v:p,r3)):n3.removeEventListener(l3,r3?v:p,r3);else{if(i3=="http://www.w3.org/2000/svg")l3=l3.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(l3!="width"&&l3!="height"&&l3!="href"&&l3!="list"&&l3!="form"&&l3!="tabIndex"&&l3!="download"&&l3!="rowSpan"&&l3!="colSpan"&&l3!="role"&&l3!="popover"&&l3 in n3)try{n3[l3]=u3??"";break n}catch{}typeof u3=="function"||(u3==null||u3===!1&&l3[4]!="-"?n3.removeAttribute(l3):n3.setAttribute(l3,l3=="popover"&&u3==1?"":u3))}}function V(n3){return function(u3){if(this.l){var t5=this.l[u3.type+n3];if(u3[c]==null)u3[c]=h++;else if(u3[c]<t5[a])return;return t5(l.event?l.event(u3):u3)}}}function q(n3,u3,t5,i3,r3,o4,e3,f3,c3,a3){var s3,h3,p3,v3,y2,d3,_2,k3,x2,M,I2,P2,A3,H2,T3,j3,F=u3.type;if(u3.constructor!==void 0)return null;128&t5.__u&&(c3=!!(32&t5.__u),o4=[f3=u3.__e=t5.__e]),(s3=l.__b)&&s3(u3);n:if(typeof F=="function"){h3=e3.length;try{if(x2=u3.props,M=F.prototype&&F.prototype.render,I2=(s3=F.contextType)&&i3[s3.__c],P2=s3?I2?I2.props.value:s3.__:i3,t5.__c?k3=(p3=u3.__c=t5.__c).__=p3.__E:(M?u3.__c=p3=new F(x2,P2):(u3.__c=p3=new C(x2,P2),p3.constructor=F,p3.render=Q),I2&&I2.sub(p3),p3.state||(p3.state={}),p3.__n=i3,v3=p3.__d=!0,p3.__h=[],p3._sb=[]),M&&p3.__s==null&&(p3.__s=p3.state),M&&F.getDerivedStateFromProps!=null&&(p3.__s==p3.state&&(p3.__s=m({},p3.__s)),m(p3.__s,F.getDerivedStateFromProps(x2,p3.__s))),y2=p3.props,d3=p3.state,p3.__v=u3,v3)M&&F.getDerivedStateFromProps==null&&p3.componentWillMount!=null&&p3.componentWillMount(),M&&p3.componentDidMount!=null&&p3.__h.push(p3.componentDidMount);else{if(M&&F.getDerivedStateFromProps==null&&x2!==y2&&p3.componentWillReceiveProps!=null&&p3.componentWillReceiveProps(x2,P2),u3.__v==t5.__v||!p3.__e&&p3.shouldComponentUpdate!=null&&p3.shouldComponentUpdate(x2,p3.__s,P2)===!1){u3.__v!=t5.__v&&(p3.props=x2,p3.state=p3.__s,p3.__d=!1),u3.__e=t5.__e,u3.__k=t5.__k,u3.__k.some(function(n4){n4&&(n4.__=u3)}),w.push.apply(p3.__h,p3._sb),p3._sb=[],p3.__h.length&&e3.push(p3),f3=$(t5);break n}p3.componentWillUpdate!=null&&p3.componentWillUpdate(x2,p3.__s,P2),M&&p3.componentDidUpdate!=null&&p3.__h.push(function(){p3.componentDidUpdate(y2,d3,_2)})}if(p3.context=P2,p3.props=x2,p3.__P=n3,p3.__e=!1,A3=l.__r,H2=0,M)p3.state=p3.__s,p3.__d=!1,A3&&A3(u3),s3=p3.render(p3.props,p3.state,p3.context),w.push.apply(p3.__h,p3._sb),p3._sb=[];else do p3.__d=!1,A3&&A3(u3),s3=p3.render(p3.props,p3.state,p3.context),p3.state=p3.__s;while(p3.__d&&++H2<25);p3.state=p3.__s,p3.getChildContext!=null&&(i3=m(m({},i3),p3.getChildContext())),M&&!v3&&p3.getSnapshotBeforeUpdate!=null&&(_2=p3.getSnapshotBeforeUpdate(y2,d3)),T3=s3!=null&&s3.type===S&&s3.key==null?E(s3.props.children):s3,f3=L(n3,g(T3)?T3:[T3],u3,t5,i3,r3,o4,e3,f3,c3,a3),p3.base=u3.__e,u3.__u&=-161,p3.__h.length&&e3.push(p3),k3&&(p3.__E=p3.__=null)}catch(n4){if(e3.length=h3,u3.__v=null,c3||o4!=null){if(n4.then){for(u3.__u|=c3?160:128;f3&&f3.nodeType==8&&f3.nextSibling;)f3=f3.nextSibling;o4!=null&&(o4[o4.indexOf(f3)]=null),u3.__e=f3}else if(o4!=null)for(j3=o4.length;j3--;)b(o4[j3])}else u3.__e=t5.__e;u3.__k==null&&(u3.__k=t5.__k||[]),n4.then||B(u3),l.__e(n4,u3,t5)}}else o4==null&&u3.__v==t5.__v?(u3.__k=t5.__k,u3.__e=t5.__e):f3=u3.__e=G(t5.__e,u3,t5,i3,r3,o4,e3,c3,a3);return(s3=l.diffed)&&s3(u3),128&u3.__u?void 0:f3}function B(n3){n3&&(n3.__c&&(n3.__c.__e=!0),n3.__k&&n3.__k.some(B))}function D(n3,u3,t5){for(var i3=0;i3<t5.length;i3++)J(t5[i3],t5[++i3],t5[++i3]);l.__c&&l.__c(u3,n3),n3.some(function(u4){try{n3=u4.__h,u4.__h=[],n3.some(function(n4){n4.call(u4)})}catch(n4){l.__e(n4,u4.__v)}})}function E(n3){return typeof n3!="object"||n3==null||n3.__b>0?n3:g(n3)?n3.map(E):n3.constructor!==void 0?null:m({},n3)}function G(u3,t5,i3,r3,o4,e3,f3,c3,a3){var s3,h3,p3,v3,y2,w3,_2,m4=i3.props||d,k3=t5.props,x2=t5.type;if(x2=="svg"?o4="http://www.w3.org/2000/svg":x2=="math"?o4="http://www.w3.org/1998/Math/MathML":o4||(o4="http://www.w3.org/1999/xhtml"),e3!=null){for(s3=0;s3<e3.length;s3++)if((y2=e3[s3])&&"setAttribute"in y2==!!x2&&(x2?y2.localName==x2:y2.nodeType==3)){u3=y2,e3[s3]=null;break}}if(u3==null){if(x2==null)return document.createTextNode(k3);u3=document.createElementNS(o4,x2,k3.is&&k3),c3&&(l.__m&&l.__m(t5,e3),c3=!1),e3=null}if(x2==null)m4===k3||c3&&u3.data==k3||(u3.data=k3);else{if(e3=x2=="textarea"&&k3.defaultValue!=null?null:e3&&n.call(u3.childNodes),!c3&&e3!=null)for(m4={},s3=0;s3<u3.attributes.length;s3++)m4[(y2=u3.attributes[s3]).name]=y2.value;for(s3 in m4)y2=m4[s3],s3=="dangerouslySetInnerHTML"?p3=y2:s3=="children"||s3 in k3||s3=="value"&&"defaultValue"in k3||s3=="checked"&&"defaultChecked"in k3||N(u3,s3,null,y2,o4);for(s3 in k3)y2=k3[s3],s3=="children"?v3=y2:s3=="dangerouslySetInnerHTML"?h3=y2:s3=="value"?w3=y2:s3=="checked"?_2=y2:c3&&typeof y2!="function"||m4[s3]===y2||N(u3,s3,y2,m4[s3],o4);if(h3)c3||p3&&(h3.__html==p3.__html||h3.__html==u3.innerHTML)||(u3.innerHTML=h3.__html),t5.__k=[];else if(p3&&(u3.innerHTML=""),L(t5.type=="template"?u3.content:u3,g(v3)?v3:[v3],t5,i3,r3,x2=="foreignObject"?"http://www.w3.org/1999/xhtml":o4,e3,f3,e3?e3[0]:i3.__k&&$(i3,0),c3,a3),e3!=null)for(s3=e3.length;s3--;)b(e3[s3]);c3&&x2!="textarea"||(s3="value",x2=="progress"&&w3==null?u3.removeAttribute("value"):w3!=null&&(w3!==u3[s3]||x2=="progress"&&!w3||x2=="option"&&w3!=m4[s3])&&N(u3,s3,w3,m4[s3],o4),s3="checked",_2!=null&&_2!=u3[s3]&&N(u3,s3,_2,m4[s3],o4))}return u3}function J(n3,u3,t5){try{if(typeof n3=="function"){var i3=typeof n3.__u=="function";i3&&n3.__u(),i3&&u3==null||(n3.__u=n3(u3))}else n3.current=u3}catch(n4){l.__e(n4,t5)}}function K(n3,u3,t5){var i3,r3;if(l.unmount&&l.unmount(n3),(i3=n3.ref)&&(i3.current&&i3.current!=n3.__e||J(i3,null,u3)),(i3=n3.__c)!=null){if(i3.componentWillUnmount)try{i3.componentWillUnmount()}catch(n4){l.__e(n4,u3)}i3.base=i3.__P=i3.__n=null}if(i3=n3.__k)for(r3=0;r3<i3.length;r3++)i3[r3]&&K(i3[r3],u3,t5||typeof n3.type!="function");t5||b(n3.__e),n3.__c=n3.__=n3.__e=void 0}function Q(n3,l3,u3){return this.constructor(n3,u3)}function R(u3,t5,i3){var r3,o4,e3,f3;t5==document&&(t5=document.documentElement),l.__&&l.__(u3,t5),o4=(r3=typeof i3=="function")?null:i3&&i3.__k||t5.__k,e3=[],f3=[],q(t5,u3=(!r3&&i3||t5).__k=k(S,null,[u3]),o4||d,d,t5.namespaceURI,!r3&&i3?[i3]:o4?null:t5.firstChild?n.call(t5.childNodes):null,e3,!r3&&i3?i3:o4?o4.__e:t5.firstChild,r3,f3),D(e3,u3,f3),u3.props.children=null}n=w.slice,l={__e:function(n3,l3,u3,t5){for(var i3,r3,o4;l3=l3.__;)if((i3=l3.__c)&&!i3.__)try{if((r3=i3.constructor)&&r3.getDerivedStateFromError!=null&&(i3.setState(r3.getDerivedStateFromError(n3)),o4=i3.__d),i3.componentDidCatch!=null&&(i3.componentDidCatch(n3,t5||{}),o4=i3.__d),o4)return i3.__E=i3}catch(l4){n3=l4}throw n3}},u=0,t=function(n3){return n3!=null&&n3.constructor===void 0},C.prototype.setState=function(n3,l3){var u3;u3=this.__s!=null&&this.__s!=this.state?this.__s:this.__s=m({},this.state),typeof n3=="function"&&(n3=n3(m({},u3),this.props)),n3&&m(u3,n3),n3!=null&&this.__v&&(l3&&this._sb.push(l3),A(this))},C.prototype.forceUpdate=function(n3){this.__v&&(this.__e=!0,n3&&this.__h.push(n3),A(this))},C.prototype.render=S,i=[],o=typeof Promise=="function"?Promise.prototype.then.bind(Promise.resolve()):setTimeout,e=function(n3,l3){return n3.__v.__b-l3.__v.__b},H.__r=0,f=Math.random().toString(8),c="__d"+f,a="__a"+f,s=/(PointerCapture)$|Capture$/i,h=0,p=V(!1),v=V(!0),y=0;var n2=function(t5,s3,r3,e3){var u3;s3[0]=0;for(var h3=1;h3<s3.length;h3++){var p3=s3[h3++],a3=s3[h3]?(s3[0]|=p3?1:2,r3[s3[h3++]]):s3[++h3];p3===3?e3[0]=a3:p3===4?e3[1]=Object.assign(e3[1]||{},a3):p3===5?(e3[1]=e3[1]||{})[s3[++h3]]=a3:p3===6?e3[1][s3[++h3]]+=a3+"":p3?(u3=t5.apply(a3,n2(t5,a3,r3,["",null])),e3.push(u3),a3[0]?s3[0]|=2:(s3[h3-2]=0,s3[h3]=u3)):e3.push(a3)}return e3},t2=new Map;function htm_module_default(s3){var r3=t2.get(this);return r3||(r3=new Map,t2.set(this,r3)),(r3=n2(this,r3.get(s3)||(r3.set(s3,r3=(function(n3){for(var t5,s4,r4=1,e3="",u3="",h3=[0],p3=function(n4){r4===1&&(n4||(e3=e3.replace(/^\s*\n\s*|\s*\n\s*$/g,"")))?h3.push(0,n4,e3):r4===3&&(n4||e3)?(h3.push(3,n4,e3),r4=2):r4===2&&e3==="..."&&n4?h3.push(4,n4,0):r4===2&&e3&&!n4?h3.push(5,0,!0,e3):r4>=5&&((e3||!n4&&r4===5)&&(h3.push(r4,0,e3,s4),r4=6),n4&&(h3.push(r4,n4,0,s4),r4=6)),e3=""},a3=0;a3<n3.length;a3++){a3&&(r4===1&&p3(),p3(a3));for(var l3=0;l3<n3[a3].length;l3++)t5=n3[a3][l3],r4===1?t5==="<"?(p3(),h3=[h3],r4=3):e3+=t5:r4===4?e3==="--"&&t5===">"?(r4=1,e3=""):e3=t5+e3[0]:u3?t5===u3?u3="":e3+=t5:t5==='"'||t5==="'"?u3=t5:t5===">"?(p3(),r4=1):r4&&(t5==="="?(r4=5,s4=e3,e3=""):t5==="/"&&(r4<5||n3[a3][l3+1]===">")?(p3(),r4===3&&(h3=h3[0]),r4=h3,(h3=h3[0]).push(2,0,r4),r4=0):t5===" "||t5==="	"||t5===`
`||t5==="\r"?(p3(),r4=2):e3+=t5),r4===3&&e3==="!--"&&(r4=4,h3=h3[0])}return p3(),h3})(s3)),r3),arguments,[])).length>1?r3:r3[0]}var m2=htm_module_default.bind(k);var THUMB=matchMedia("(pointer: coarse), (max-width: 700px)").matches?44:24;function isDark(start){for(let at=start;at;at=at.parentNode||at.host){if(!(at instanceof Element))continue;let rgba=getComputedStyle(at).backgroundColor.match(/[\d.]+/g)?.map(Number);if(rgba&&(rgba.length<4||rgba[3]>0))return rgba[0]*.3+rgba[1]*.6+rgba[2]*.1<128}return document.body.matches(".vscode-dark, .vscode-high-contrast:not(.vscode-high-contrast-light)")}var pages_default=`/* The pages of a lab. The colours and the controls are those of workbench.css. */

.icon {
  flex: none;
  vertical-align: -2px;
}

/* A table */
.wb .sheet {
  margin: 8px 0;
  border: 1px solid var(--line);
  border-radius: 8px;
  background: var(--paper);
}
.wb .sheet th,
.wb .sheet td {
  padding: 8px 12px;
  vertical-align: baseline;
}
.wb .sheet thead th {
  font-size: 12px;
}
.wb .sheet tbody tr:last-child > * {
  border-bottom: 0;
}
.wb .sheet summary {
  cursor: pointer;
}
.wb .sheet .note {
  font-weight: 400;
  white-space: normal;
}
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

@media (width <= 700px) {
  .wb .sheet tbody tr {
    padding: 8px 12px;
  }
  .wb .sheet tbody tr + tr {
    border-top: 1px solid var(--line);
  }
  .wb .sheet tbody th {
    padding: 0;
    border: 0;
  }
  .wb .sheet .rows td {
    padding: 2px 0 2px 8.5em;
    text-align: left;
    white-space: normal;
  }
  .wb .sheet .rows td::after {
    content: "";
    display: block;
    clear: left;
  }
  .wb .sheet .rows td:has(button)::before {
    padding-top: 12px;
  }
}
`;var source_default=`/* A diff or a module. Lines wrap, blanks included, and each further row of a line has an arrow in the margin. */
.source {
  margin: 6px 0;
  border: 1px solid var(--line);
  border-radius: 6px;
  font:
    12px/18px ui-monospace,
    monospace;
  font-variant-ligatures: none;
  text-align: left;
}

.source > span {
  display: block;
  position: relative;
  min-height: 18px;
  padding: 0 6px 0 24px;
  color: inherit;
  text-indent: -18px;
  white-space: break-spaces;
  overflow-wrap: anywhere;
}

.source > span::before {
  content: "";
  position: absolute;
  inset: 18px auto 0 6px;
  width: 16px;
  background: url("data:image/svg+xml,%3Csvg xmlns='http://www.w3.org/2000/svg' width='16' height='18'%3E%3Cpath d='M4 4v6h8m-3-3 3 3-3 3' fill='none' stroke='%23888' stroke-width='1.3'/%3E%3C/svg%3E")
    repeat-y;
}

.source > .add {
  background: color-mix(in srgb, #009e73 14%, transparent);
}

.source > .del {
  background: color-mix(in srgb, #d55e00 14%, transparent);
}

.source > .file {
  background: var(--soft);
  font-weight: 600;
}

.source > span.hunk {
  color: var(--dim);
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
.badge { position: absolute; top: 2px; right: 8px; background: #f0c36d; color: #1f2328; border-radius: 9px; min-width: 18px; padding: 0 5px; font-size: 11px; text-align: center } .wb nav small { margin-top: auto; text-align: center; font-size: 11px }
.shown { min-width: 0; min-height: 0; overflow: auto; display: flex; flex-direction: column; background: var(--ground) } .shown > main { flex: 1 }
/* pages */
.page { padding: 16px 28px; max-width: 1200px; width: 100% } .page > header { display: flex; flex-wrap: wrap; gap: 4px 14px; align-items: baseline; margin-bottom: 12px } .page > h3 { margin: 20px 0 6px; font-size: 13px } .page > h2 { margin-bottom: 12px }
label.keys { display: block; padding: 8px 28px } .acts { display: flex; flex-wrap: wrap; gap: 6px }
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
.card { border: 1px solid var(--line); border-left: 4px solid var(--ok); border-radius: 8px; background: var(--paper); padding: 10px 14px 0; margin: 0 0 12px } .card.middle { border-left-color: #d49a00 } .card.high { border-left-color: #c5341f } .card.question { border-left-color: var(--accent) }
.wb blockquote { margin: 8px 0; padding: 8px 10px; background: var(--soft); border-radius: 6px }
.wb dl.facts { margin: 8px 0 } .wb dl.facts > div { display: flex; gap: 12px; justify-content: space-between; border-bottom: 1px solid var(--line); padding: 4px 0 } .wb dl.facts > div:last-child { border: 0 } .wb dt { color: var(--dim); float: none; width: auto; font-weight: 400 } .wb dd { margin: 0; text-align: right; float: none; width: auto }
.wb dl.beside { display: flex; flex-wrap: wrap; gap: 4px 24px } .wb dl.beside > div { display: block; border: 0 } .wb dl.beside dd { text-align: left }
.card footer, .node footer { position: sticky; bottom: 0; background: var(--paper); padding: 8px 0 10px; display: flex; flex-wrap: wrap; gap: 6px; border-top: 1px solid var(--line); margin-top: 8px } .card footer .reason, .node footer .reason, .node form { flex: 1 1 100% }
.card footer label { flex: 1 1 100%; color: var(--dim) } .card footer label input { width: 6em } .card footer p, .node footer p { flex: 1 1 100%; margin: 0 } .side > .card .under footer { bottom: -12px }
.routine .after { display: contents } .routine .compact { grid-template: "what deciding" auto "facts deciding" auto "change change" auto / minmax(0, 1fr) auto } .objective, .unseen { font-weight: 600 }
.compact { display: grid; grid-template: "what what" auto "change change" auto "facts deciding" auto / minmax(0, 1fr) auto; gap: 0 24px; padding-bottom: 8px } .compact .change { grid-area: change } .compact .what { grid-area: what } .compact .facts { grid-area: facts } .deciding { grid-area: deciding; text-align: right; padding-top: 8px }
.fields { display: grid; grid-template-columns: max-content minmax(0, 1fr); gap: 6px 12px; max-width: 420px; width: 100% } .wb .fields label { display: contents } .fields label > span { align-self: center } .wb .fields input { width: 100% } .wb .fields input[type=checkbox] { width: 18px; height: 18px; align-self: center; margin: 6px 0 } .fields .reason { grid-column: 1 / 3 } .fields button { grid-column: 1 / 3; justify-self: start }
.decided { border-bottom: 1px solid var(--line); padding: 6px 0; margin: 0 0 6px } .wb summary { cursor: pointer; align-content: center } .wb details pre { max-height: 300px; overflow: auto }
.changes { max-height: 220px; overflow: auto; padding: 6px 0 }
.tally { position: relative; height: 8px; background: var(--line); border-radius: 3px; margin: 6px 0 } .tally i { position: absolute; top: 0; bottom: 0 } .tally .yes { left: 0; background: #0f7045 } .tally .no { right: 0; background: #c5341f } .tally .tick { width: 2px; top: -3px; bottom: -3px; background: var(--ink) }
/* a node */
.node header { display: flex; flex-wrap: wrap; gap: 4px 8px; align-items: baseline } .node .tabs { padding: 0; margin: 6px 0 } .figure { font-size: 34px; font-weight: 650; line-height: 1.2; margin: 4px 0 8px !important } .figure small { font-size: 13px; font-weight: 400; color: var(--dim) }
.bars { display: flex; gap: 3px; height: 84px; align-items: flex-end; margin: 10px 0 } .wb .bars button { flex: 1; min-width: 0; height: 100%; padding: 0; border: 0; background: none; display: flex; align-items: flex-end } .bars i { display: block; width: 100%; background: color-mix(in srgb, var(--dim) 45%, var(--paper)); border-radius: 2px 2px 0 0 } .bars .on i { background: var(--accent) }
.preview .part { margin: 10px 0 } .preview .part > b { display: block } .preview .part .part { margin-left: 12px } .frame td { white-space: nowrap }
.preview img { max-width: 100%; background: #fff; border-radius: 4px } .curve { margin: 8px 0 } .curve svg { width: 100%; background: var(--soft); border-radius: 6px } .curve polyline { fill: none; stroke: var(--accent); stroke-width: 2 }
.value, .lines { background: var(--soft); border-radius: 6px; padding: 8px; max-height: 420px; overflow: auto } .lines { max-height: 280px }
.failure { border-left: 3px solid var(--bad); background: color-mix(in srgb, var(--bad) 7%, var(--paper)); padding: 8px 10px; margin: 6px 0 } .failure b { color: var(--bad) } .failure pre { max-height: 240px; overflow: auto; margin-top: 6px; white-space: pre }
.cells { display: flex; flex-wrap: wrap; gap: 3px } .wb .cell { min-height: 24px; padding: 1px 5px; border-radius: 4px; font-size: 12px; white-space: nowrap } .wb .grid th, .wb .grid td { padding: 1px 3px 1px 0; border: 0 } .wb .cell.failed { background: color-mix(in srgb, var(--bad) 20%, var(--paper)); border-color: var(--bad) } .wb .cell.running { border-color: var(--accent) }
/* tables */
.wide { overflow-x: auto } .wb table { border-collapse: collapse; width: 100% } .wb caption { text-align: left; padding: 6px 0; font-weight: 600 } .wb th, .wb td { text-align: left; padding: 4px 12px 4px 0; border-bottom: 1px solid var(--line); vertical-align: top; font-weight: 400 }
.wb thead th { color: var(--dim); white-space: nowrap } .wb tbody th[scope=row] { font-weight: 600; white-space: nowrap } .wb th.number { text-align: right } .wb td.number { text-align: right; font-variant-numeric: tabular-nums; white-space: nowrap } .wb .wide table { overflow-wrap: break-word } .wb .results td { white-space: nowrap } .frame th small { display: block; color: var(--dim) } .wb tr.on { background: color-mix(in srgb, var(--accent) 10%, var(--paper)) }
.results thead button { border: 0; background: none; padding: 0; color: var(--dim); min-height: 24px } .results td.failed, .results td.blocked { color: var(--bad) } .parameters input:not([type=checkbox]) { padding: 2px 6px; min-height: 26px; width: 100%; min-width: 5em }
.sides { display: grid; grid-template-columns: 1fr 1fr; gap: 4px 16px } .sides h4 { grid-column: 1 / 3 } .events { list-style: none; margin: 0; padding: 0 }
/* time */
.timeline canvas { display: block; width: 100%; cursor: pointer } .moments { flex: 1 1 260px; display: flex; gap: 10px; align-items: center; min-width: 0 } .scale { position: relative; flex: 1; min-width: 90px; height: 34px } .scale input { position: absolute; left: 0; right: 0; top: 10px; width: 100%; margin: 0; padding: 0; border: 0; min-height: 20px; accent-color: var(--accent) }
.wb .version { position: absolute; top: 0; transform: translateX(-50%); border: 0; background: none; padding: 0; min-height: 16px } .version span { display: block; font-size: 11px; padding: 0 5px; line-height: 14px; border: 1px solid var(--line); border-radius: 8px; background: var(--paper); white-space: nowrap }
/* a phone */
@container (max-width: 899px) { .run > aside { order: 3; border-top: 1px solid var(--line) } .run > aside.first { order: 1 } .run > .picture { order: 2; height: 360px } .run > .pane { order: 4 } .pages .run { display: flex; flex-direction: column } .run > * { flex: none } .pages .side { overflow: visible; max-height: none } .side > .card .under footer { bottom: 0 } .pages .node footer { position: static } }
@media (max-width: 700px) {
  .wb.pages { grid-template-columns: minmax(0, 1fr); grid-template-rows: minmax(0, 1fr) auto } nav { order: 2; flex-direction: row; border: 0; border-top: 1px solid var(--line); padding: 2px; gap: 0; overflow-x: auto } .wb nav button { flex: 1 1 auto; min-width: 44px; white-space: nowrap } nav small { display: none } .badge { right: 20% }
  .compact { grid-template: "what" auto "change" auto "facts" auto "deciding" auto / minmax(0, 1fr) } .routine .compact { grid-template: "what" auto "facts" auto "deciding" auto "change" auto / minmax(0, 1fr) } .deciding { text-align: left }
  .extra { display: none } .page { padding: 12px } label.keys, p.keys { display: none }
  .wb .rows, .wb .rows tbody, .wb .rows tr, .wb .rows td, .wb .rows th[scope=row] { display: block } .wb .rows thead { position: absolute; width: 1px; height: 1px; overflow: hidden; clip-path: inset(50%) }
  .wb .rows td { border: 0; padding: 1px 0 1px 8.5em } .wb .rows td::before { content: attr(data-head); float: left; width: 8em; margin-left: -8.5em; color: var(--dim) } .wb .rows td:empty { display: none }
}
@media (pointer: coarse), (max-width: 700px) { .wb button, .wb select, .wb input:not([type=checkbox]):not([type=range]), .wb summary { min-height: 44px } .wb button.link, .wb .version { min-height: 44px; top: -12px } .scale { height: 44px } .scale input { top: 20px } }
@media (hover: none) { .keys { display: none !important } }
`;var STYLES=[workbench_default,pages_default,source_default].join(`
`);var t4,r2,u2,i2,o3=0,f2=[],c2=l,e2=c2.__b,a2=c2.__r,v2=c2.diffed,l2=c2.__c,m3=c2.unmount,p2=c2.__;function s2(n3,t5){c2.__h&&c2.__h(r2,n3,o3||t5),o3=0;var u3=r2.__H||(r2.__H={__:[],__h:[]});return n3>=u3.__.length&&u3.__.push({}),u3.__[n3]}function T2(n3,r3){var u3=s2(t4++,7);return C2(u3.__H,r3)&&(u3.__=n3(),u3.__H=r3,u3.__h=n3),u3.__}function j2(){for(var n3;n3=f2.shift();){var t5=n3.__H;if(n3.__P&&t5)try{t5.__h.some(z2),t5.__h.some(B2),t5.__h=[]}catch(r3){t5.__h=[],c2.__e(r3,n3.__v)}}}c2.__b=function(n3){r2=null,e2&&e2(n3)},c2.__=function(n3,t5){n3&&t5.__k&&t5.__k.__m&&(n3.__m=t5.__k.__m),p2&&p2(n3,t5)},c2.__r=function(n3){a2&&a2(n3),t4=0;var i3=(r2=n3.__c).__H;i3&&(u2===r2?(i3.__h=[],r2.__h=[],i3.__.some(function(n4){n4.__N&&(n4.__=n4.__N),n4.u=n4.__N=void 0})):(i3.__h.some(z2),i3.__h.some(B2),i3.__h=[],t4=0)),u2=r2},c2.diffed=function(n3){v2&&v2(n3);var t5=n3.__c;t5&&t5.__H&&(t5.__H.__h.length&&(f2.push(t5)!==1&&i2===c2.requestAnimationFrame||((i2=c2.requestAnimationFrame)||w2)(j2)),t5.__H.__.some(function(n4){n4.u&&(n4.__H=n4.u,n4.u=void 0)})),u2=r2=null},c2.__c=function(n3,t5){t5.some(function(n4){try{n4.__h.some(z2),n4.__h=n4.__h.filter(function(n5){return!n5.__||B2(n5)})}catch(r3){t5.some(function(n5){n5.__h&&(n5.__h=[])}),t5=[],c2.__e(r3,n4.__v)}}),l2&&l2(n3,t5)},c2.unmount=function(n3){m3&&m3(n3);var t5,r3=n3.__c;r3&&r3.__H&&(r3.__H.__.some(function(n4){try{z2(n4)}catch(n5){t5=n5}}),r3.__H=void 0,t5&&c2.__e(t5,r3.__v))};var k2=typeof requestAnimationFrame=="function";function w2(n3){var t5,r3=function(){clearTimeout(u3),k2&&cancelAnimationFrame(t5),setTimeout(n3)},u3=setTimeout(r3,35);k2&&(t5=requestAnimationFrame(r3))}function z2(n3){var t5=r2,u3=n3.__c;typeof u3=="function"&&(n3.__c=void 0,u3()),r2=t5}function B2(n3){var t5=r2;n3.__c=n3.__(),r2=t5}function C2(n3,t5){return!n3||n3.length!==t5.length||t5.some(function(t6,r3){return t6!==n3[r3]})}var Chip=({tone="",text,title,onClick})=>onClick?m2`<button type="button" class=${`chip ${tone}`} title=${title} onClick=${onClick}>${text}</button>`:m2`<span class=${`chip ${tone}`} title=${title}>${text}</span>`;var LONG=60;function classesOf(lines){let starts=k3=>lines[k3]?.startsWith("--- ")&&lines[k3+1]?.startsWith("+++ ")&&lines[k3+2]?.[0]==="@";return lines.map((line,k3)=>starts(k3)||starts(k3-1)?"file":{"+":"add","-":"del","@":"hunk"}[line.charAt(0)])}function Source({of:{source,unseen}}){let lines=T2(()=>{let classes=classesOf(source??[]),rows=source?.map((line,k3)=>m2`<span class=${classes[k3]}>${line}</span>`);return m2`<div class="source" role="group" aria-label="Diff">${rows}</div>`},[source]);if(!source)return m2`<p class="bad" role="alert">The diff has not arrived. Reload the page.</p>`;let skip=event=>event.currentTarget.nextElementSibling?.lastElementChild?.scrollIntoView({block:"center"}),label=`${source.length.toLocaleString("en")} lines: go to the end`;return[source.length>LONG&&m2`<button type="button" class="link" onClick=${skip}>${label}</button>`,source.length>0&&lines,unseen.map(text=>m2`<p class="bad unseen">${text}</p>`)]}function content(cell){if(typeof cell=="string"||!("text"in cell))return cell;let{text,tone,note,details}=cell,lines=details?.map(line=>m2`<div class=${line.tone}>${line.text}</div>`);return[lines?m2`<details>
          <summary class=${tone}>${text}</summary>
          ${lines}
        </details>`:m2`<span class=${tone}>${text}</span>`,note&&m2`<div class=${`note ${note.tone}`}>${note.text}</div>`]}function Table({label,heads,rows,numbers=[]}){if(rows.length===0)return null;let kinds=heads.map(head=>numbers.includes(head)?"number":void 0),drawn=(cell,k3)=>k3===0?m2`<th role="rowheader" scope="row">${content(cell)}</th>`:m2`<td role="cell" class=${kinds[k3]} data-head=${heads[k3]}>${cell===""?null:content(cell)}</td>`;return m2`<div class="wide sheet" tabindex="0">
    <table class="rows" role="table" aria-label=${label}>
      <thead role="rowgroup">
        <tr role="row">
          ${heads.map((head,k3)=>m2`<th role="columnheader" scope="col" class=${kinds[k3]}>${head}</th>`)}
        </tr>
      </thead>
      <tbody role="rowgroup">
        ${rows.map(row=>m2`<tr role="row">
              ${row.map(drawn)}
            </tr>`)}
      </tbody>
    </table>
  </div>`}function GraphPicture({svg,label}){return svg?m2`<div
    class="pic"
    tabindex="0"
    role="img"
    aria-label=${label}
    dangerouslySetInnerHTML=${{__html:svg}}
  />`:m2`<p class="dim">Too large to draw.</p>`}function wish({by,text,shown,ago:ago2}){return m2`<p><b>${by}</b> ${text} ${shown&&m2`<${Chip} text="shown" />`} <span class="dim">${ago2}</span></p>`}function Conflict({conflict:{title,kind,text,sides,choices},choose}){return m2`<article class="conflict" aria-label=${`Conflict: ${title}`}>
    <h4>${title} <${Chip} tone="needs" text=${kind} /></h4>
    <p class="dim">${text}</p>
    ${sides.map(wish)}
    ${choices.map(({label,diff})=>diff&&m2`<h4>${label}</h4>
          <${Source} of=${diff} />`)}
    <p class="acts">
      ${choices.map(({label},k3)=>m2`<button type="button" onClick=${()=>choose(k3)}>${label}</button>`)}
    </p>
  </article>`}function Draft({draft,choose}){if("error"in draft)return m2`<section class="draft">
      <h3>${draft.name}</h3>
      <p class="bad">${draft.error}</p>
    </section>`;let conflict=each=>m2`<${Conflict} key=${each.id} conflict=${each} choose=${choose.bind(null,draft.name,each.id)} />`;return m2`<section class="draft">
    <h3>${draft.name}</h3>
    <p class="dim">${draft.summary}</p>
    ${draft.conflicts.map(conflict)}
    ${draft.svg&&m2`<${GraphPicture} svg=${draft.svg} label="The graph of the draft" />`}
    <${Table} label="Copies" ...${draft.copies} />
    <${Table} label="Latest changes" ...${draft.changes} />
  </section>`}function render({model,el}){let root=el.shadowRoot??el.attachShadow({mode:"open"}),choose=(draft,conflict,choice)=>model.send({t:"do",n:0,act:"choose",draft,conflict,choice}),draw=()=>{let problem=model.get("problem"),view=m2`<style>
        ${STYLES}
      </style>
      <div class=${isDark(el)?"wb dark":"wb"}>
        <${Draft} draft=${model.get("shown")} choose=${choose} />
        ${problem&&m2`<p role="status" class="bad">${problem}</p>`}
        <button type="button" onClick=${()=>model.send({t:"hello"})}>Refresh</button>
      </div>`;R(view,root)},events=["change:shown","change:problem"];for(let event of events)model.on(event,draw);draw();let attached=requestAnimationFrame(draw);return()=>{cancelAnimationFrame(attached);for(let event of events)model.off(event,draw);R(null,root)}}var draft_widget_default={render};export{draft_widget_default as default};
